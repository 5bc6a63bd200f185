package conf

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/tanist-ha/tanist/internal/pg/debian"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// In a config_dir such as /etc/postgresql/15/main, the name postgresql.conf registers the data as a
// cluster of version 15, and a purge of that version deletes them. So the agent gives its file
// another name for as long as the data have another version. All other files keep their paths.

// UnregisteredSuffix ends that other name.
const UnregisteredSuffix = ".tanist.conf"

// DebianCluster returns the cluster that the agent's own postgresql.conf registers, if any.
func (cf *Files) DebianCluster() (debian.Cluster, bool) {
	c, ok := debian.At(debian.Root(), cf.Dir)
	return c, ok && c.File() == cf.Path(".conf") && !cf.Data.Contains(cf.Dir)
}

// MainFile is the path of the server's config_file, usually postgresql.conf.
func (cf *Files) MainFile() string {
	usual, other := cf.Path(".conf"), cf.Path(UnregisteredSuffix)
	c, isDebian := cf.DebianCluster()
	// Both exist after Patroni or an earlier release has run here.
	if !isDebian || !disk.SurelyExists(other) || disk.SurelyExists(usual) && c.HasStarted(cf.Data.Path) {
		return usual
	}
	return other
}

// NameMainFile gives that file the name for the version of the data. No server may be running,
// because it would look for the former name in each reload.
func (cf *Files) NameMainFile() error {
	c, isDebian := cf.DebianCluster()
	if !isDebian {
		return nil
	}
	cf.mu.Lock()
	defer cf.mu.Unlock()
	from, to := cf.MainFile(), c.File()
	if c.Major != cf.Data.Major() {
		to = cf.Path(UnregisteredSuffix)
		// pg_dropcluster still removes an empty conf.d, without which the server does not start.
		base, _ := os.ReadFile(cf.Path(".base.conf")) // there is none with custom_conf
		if err := cf.makeIncludedFolders(base); err != nil {
			return err
		}
	}
	if from == to {
		return nil
	}
	cf.Log.Info("renaming the configuration file, so that Debian lists the cluster only while it has that version",
		"cluster", c.String(), "version", cf.Data.Major(), "file", to)
	if err := os.Rename(from, to); err != nil {
		return fmt.Errorf("rename the configuration file: %w", err)
	}
	return disk.SyncFolder(cf.Dir)
}

// keepDebianFromStarting writes a missing start.conf, and must precede the file that registers the
// cluster. Without it Debian starts the server at boot and in a package upgrade, with no agent and
// no guard, and a former primary accepts writes beside its successor.
func (cf *Files) keepDebianFromStarting() error {
	path := filepath.Join(cf.Dir, "start.conf")
	if _, isDebian := cf.DebianCluster(); !isDebian || disk.SurelyExists(path) {
		return nil
	}
	const text = "# tanist starts this cluster. With auto, Debian would start it too, and cause split brain.\nmanual\n"
	switch err := disk.Write(path, []byte(text), publicMode); {
	case err == nil:
		cf.Log.Info("wrote manual into start.conf, so that Debian does not start the server", "file", path)
	case disk.SurelyExists(cf.MainFile()): // keeping the server down would not unregister it
		cf.Log.Warn("Debian may start the server without the agent (hint: write manual into "+path+")", "error", err)
	default:
		return fmt.Errorf("keep Debian from starting the server: %w", err)
	}
	return nil
}
