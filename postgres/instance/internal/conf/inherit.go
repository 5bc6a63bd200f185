package conf

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/pg/hba"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A copy of a data directory lacks the configuration if its source keeps that elsewhere: the files
// in it are then those of initdb. So each member keeps copies of the files that it runs with in its
// data directory, under the names that Patroni uses.

const backupSuffix = ".backup"

// PrepareDir creates the folder of the configuration, unless that is the data directory.
func (cf *Files) PrepareDir() error {
	if cf.Dir == cf.Data.Path {
		return nil
	}
	if err := disk.MakeWritable(cf.Dir); err != nil {
		return fmt.Errorf("prepare config_dir: %w (hint: create %s, and chown it to the user that runs the agent)",
			err, cf.Dir)
	}
	return nil
}

// PrepareDirEarly is PrepareDir before there are data. A folder inside the data directory is left
// for later: initdb and pg_basebackup want that empty.
func (cf *Files) PrepareDirEarly() error {
	if cf.Data.Contains(cf.Dir) {
		return nil
	}
	return cf.PrepareDir()
}

// BackUpConf copies the configuration into the data directory. Of a closed server it copies the
// access files that it will be opened with.
func (cf *Files) BackUpConf() {
	paths := []string{cf.Path(".conf"), cf.Path(privateSuffix), cf.HBAPath(), cf.identPath()}
	if cf.Custom == "" {
		paths = append(paths, cf.Path(".base.conf"))
	}
	for _, p := range paths {
		to := cf.Data.Under(filepath.Base(p) + backupSuffix)
		if p == cf.Path(".conf") {
			p = cf.MainFile()
		} else if cf.Closed() && disk.MayExist(p+OpenSuffix) {
			p += OpenSuffix
		}
		if err := disk.Copy(p, to, cf.Data.FileMode()); err != nil {
			cf.Log.Warn("the configuration could not be backed up", "file", p, "error", err)
		}
	}
}

// ranElsewhere reports whether the last server on these data had its configuration in another
// folder.
func (cf *Files) ranElsewhere() bool {
	path := cf.Data.Under(cf.BaseName + ".conf")
	inside, _ := readSettings(path)
	used, byAgent := readSettings(path + backupSuffix)
	return byAgent && used["hba_file"] != inside["hba_file"]
}

// inherited finds the file of that name that the last server on these data ran with; "" if there is
// none.
func (cf *Files) inherited(name string) string {
	path := cf.Data.Under(name)
	choices := []string{path, path + backupSuffix}
	if closedAt(cf.Data.Under("pg_hba.conf")) {
		choices = slices.Insert(choices, 0, path+OpenSuffix)
	}
	// Releases up to 0.2.0 backed up the access files of a closed server as they were.
	isAccess := name != cf.BaseName+".base.conf"
	if cf.ranElsewhere() && !(isAccess && closedAt(cf.Data.Under("pg_hba.conf"+backupSuffix))) {
		choices = slices.Insert(choices, 0, path+backupSuffix)
	}
	if at := slices.IndexFunc(choices, disk.MayExist); at >= 0 {
		return choices[at]
	}
	return ""
}

func closedAt(path string) bool {
	raw, err := os.ReadFile(path)
	return err == nil && rejectsOrdinaryClients(raw)
}

// inherit writes the inherited file to path, and reports whether there is one.
func (cf *Files) inherit(path string) (bool, error) {
	from := cf.inherited(filepath.Base(path))
	if from == "" {
		return false, nil
	}
	raw, err := os.ReadFile(from)
	if err != nil {
		return false, err
	}
	if path == cf.Path(".base.conf") {
		if err := cf.makeIncludedFolders(raw); err != nil {
			return false, err
		}
	}
	return true, cf.writeFile(path, raw)
}

var includedFolder = regexp.MustCompile(`(?mi)^\s*include_dir\s*=?\s*'([^'/][^']*)'`)

// makeIncludedFolders creates folders such as Debian's conf.d: PostgreSQL does not start without
// them.
func (cf *Files) makeIncludedFolders(settings []byte) error {
	for _, m := range includedFolder.FindAllSubmatch(settings, -1) {
		if name := string(m[1]); filepath.IsLocal(name) {
			if err := disk.MakeFolder(filepath.Join(cf.Dir, name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// EnsureAccessFiles creates pg_hba.conf and pg_ident.conf if they are missing: the server needs
// them to start.
func (cf *Files) EnsureAccessFiles() error {
	for _, path := range []string{cf.HBAPath(), cf.identPath()} {
		if disk.MayExist(path) {
			continue
		}
		found, err := cf.inherit(path)
		if err == nil && !found && path == cf.identPath() {
			err = cf.writeFile(path, nil)
		}
		if err != nil {
			return fmt.Errorf("create %s: %w", path, err)
		}
	}
	return nil
}

// AdoptCopy puts the source's configuration in place after a clone or rewind. Files in a config_dir
// of its own, and links, belong to this machine and stay.
func (cf *Files) AdoptCopy() error {
	if err := cf.PrepareDir(); err != nil {
		return err
	}
	if cf.Dir == cf.Data.Path {
		cf.dropAcceptedHBA() // it may be the source's
	}
	if cf.Dir == cf.Data.Path && cf.ranElsewhere() {
		for _, path := range []string{cf.HBAPath(), cf.identPath(), cf.Path(".base.conf")} {
			if isLink(path) || slices.Contains(cf.SavedLinks(), path) {
				continue
			}
			if _, err := cf.inherit(path); err != nil {
				return fmt.Errorf("take %s from the source: %w", filepath.Base(path), err)
			}
		}
	}
	return cf.EnsureAccessFiles()
}

// AddBootstrapRules adds lines of bootstrap.pg_hba to a pg_hba.conf that was in config_dir before a
// clone, such as that of a distribution. The first member has added them to its own; without them
// nobody could log in when this one leads. Lines that the source no longer has are left out.
func (cf *Files) AddBootstrapRules() error {
	s, _ := cf.Current()
	source := cf.inherited("pg_hba.conf")
	if cf.Dir == cf.Data.Path || len(s.HBA) > 0 || !cf.ownsHBA(s) || len(cf.BootstrapHBA) == 0 || source == "" {
		return nil
	}
	if _, err := os.Readlink(cf.HBAPath()); err == nil {
		return nil // another tool manages it
	}
	theirs, errTheirs := os.ReadFile(source)
	ours, errOurs := os.ReadFile(cf.HBAPath())
	if err := errors.Join(errTheirs, errOurs); err != nil {
		return err
	}
	missing := missingRules(strings.Join(cf.BootstrapHBA, "\n"), string(theirs), string(ours))
	if len(missing) == 0 {
		return nil
	}
	cf.Log.Info("adding lines of bootstrap.pg_hba that the source has", "file", cf.HBAPath(), "lines", len(missing))
	return cf.writeFile(cf.HBAPath(), []byte(string(ours)+"\n"+strings.Join(missing, "\n")+"\n"))
}

// missingRules lists the lines of bootstrap that the source has and ours lacks, in the source's
// order. It includes preceding reject lines, because we must not admit more than the source.
func missingRules(bootstrap, source, ours string) (missing []string) {
	wanted, known := hba.Lines(bootstrap), hba.Lines(ours)
	var rejecting []string
	for _, line := range hba.Lines(source) {
		switch {
		case slices.Contains(known, line):
		case slices.Contains(wanted, line):
			missing, rejecting = append(append(missing, rejecting...), line), nil
		case slices.Contains(strings.Fields(line), "reject"):
			rejecting = append(rejecting, line)
		}
	}
	return missing
}
