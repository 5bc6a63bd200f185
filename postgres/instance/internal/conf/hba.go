package conf

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

const (
	// ClosedMark is the first line of a pg_hba.conf that keeps ordinary clients out.
	ClosedMark = "# Closed by tanist until the cluster has been founded."
	identMap   = "tanist"
	// OpenSuffix names the pg_hba.conf that is put in place when a closed server is opened.
	OpenSuffix = ".open"
)

// HBAPath is the pg_hba.conf that is ours to write.
func (cf *Files) HBAPath() string   { return filepath.Join(cf.Dir, "pg_hba.conf") }
func (cf *Files) identPath() string { return filepath.Join(cf.Dir, "pg_ident.conf") }

// ownsHBA reports whether pg_hba.conf is ours to write: not if the user named another file.
func (cf *Files) ownsHBA(s postgres.Settings) bool {
	f := s.Parameters["hba_file"]
	return f == "" || cf.inConfigDir(f) == cf.HBAPath()
}

func (cf *Files) ownsIdent(s postgres.Settings) bool {
	f := s.Parameters["ident_file"]
	return f == "" || cf.inConfigDir(f) == cf.identPath()
}

func (cf *Files) inConfigDir(path string) string {
	return filepath.Clean(disk.Under(cf.Dir, path))
}

func renderLines(lines []string) []byte {
	return []byte(confMark + "\n" + strings.Join(lines, "\n") + "\n")
}

// writeAccess writes pg_hba.conf and pg_ident.conf if the agent manages them and the settings have
// lines for them. A closed server stays closed: only the rules saved for its opening change. It
// reports whether something changed.
func (cf *Files) writeAccess(s postgres.Settings) (bool, error) {
	hba := cf.HBAPath()
	if cf.closed.Load() {
		hba += OpenSuffix
	}
	changed, err := cf.writeHBA(hba, s)
	if err != nil {
		return false, err
	}
	if len(s.Ident) > 0 && cf.ownsIdent(s) && !cf.closed.Load() {
		c, err := cf.writeIfChanged(cf.identPath(), renderLines(s.Ident))
		if err != nil {
			return false, fmt.Errorf("write %s: %w", cf.identPath(), err)
		}
		changed = changed || c
	}
	return changed, cf.EnsureAccessFiles()
}

// CloseAccess replaces pg_hba.conf and pg_ident.conf so that nobody can log in but the superuser,
// over the Unix socket, from the account that owns the server. The previous files are restored when
// the server is opened.
func (cf *Files) CloseAccess() error {
	entry, err := cf.agentEntry()
	if err != nil {
		return err
	}
	ident := confMark + "\n" + entry
	if err := cf.saveAccess(ident); err != nil {
		return err
	}
	super := `"` + cf.Superuser + `"`
	mark := ClosedMark + "\n"
	if cf.restored.Load() {
		mark += restoredMark + "\n"
	}
	lines := mark + "local all " + super + " peer map=" + identMap + "\n" +
		"local replication " + super + " peer map=" + identMap + "\n"
	if err := cf.writeFile(cf.identPath(), []byte(ident)); err != nil {
		return err
	}
	if err := cf.writeFile(cf.HBAPath(), []byte(lines)); err != nil {
		return err
	}
	cf.closed.Store(true)
	return nil
}

// saveAccess saves the access files of an open server, to be restored later. closed is the content
// of pg_ident.conf while closed. If the file already has it, an earlier agent saved the original
// and died before it wrote pg_hba.conf.
func (cf *Files) saveAccess(closed string) error {
	hba, err := os.ReadFile(cf.HBAPath())
	if err != nil || rejectsOrdinaryClients(hba) {
		return err
	}
	ident, err := os.ReadFile(cf.identPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if string(ident) != closed {
		if err := cf.copyAccessFile(cf.identPath(), cf.identPath()+OpenSuffix, ident); err != nil {
			return err
		}
	}
	return cf.copyAccessFile(cf.HBAPath(), cf.HBAPath()+OpenSuffix, hba)
}

// copyAccessFile writes content, read from one access file, to another. A link stays a link,
// because another tool may manage its target.
func (cf *Files) copyAccessFile(from, to string, content []byte) error {
	if target, err := os.Readlink(from); err == nil {
		return disk.Link(target, to)
	}
	return cf.writeFile(to, content)
}

// SetOpen notes that ordinary clients may be let in from now on.
func (cf *Files) SetOpen() {
	cf.closed.Store(false)
	cf.held.Store(false)
	cf.restored.Store(false)
}

// OpenAccess puts the real files in place, without lines that the server has rejected.
func (cf *Files) OpenAccess() error {
	s, _ := cf.Current()
	if cf.validation.hasRejected(hbaKey, s.HBA) {
		s.HBA = nil
	}
	if cf.validation.hasRejected(identKey, s.Ident) {
		s.Ident = nil
	}
	if len(s.Ident) > 0 && cf.ownsIdent(s) {
		if err := cf.writeFile(cf.identPath(), renderLines(s.Ident)); err != nil {
			return err
		}
	} else {
		saved, err := os.ReadFile(cf.identPath() + OpenSuffix)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // older versions saved none for a new cluster
			return err
		}
		if err := cf.copyAccessFile(cf.identPath()+OpenSuffix, cf.identPath(), saved); err != nil {
			return err
		}
	}
	if len(s.HBA) > 0 && cf.ownsHBA(s) {
		return cf.writeFile(cf.HBAPath(), renderLines(s.HBA))
	}
	raw, err := os.ReadFile(cf.HBAPath() + OpenSuffix)
	if err != nil {
		return err
	}
	return cf.copyAccessFile(cf.HBAPath()+OpenSuffix, cf.HBAPath(), raw)
}

// CheckClosable refuses settings with which a new server could not be kept closed.
func (cf *Files) CheckClosable() error {
	s, _ := cf.Current()
	if !cf.ownsHBA(s) {
		return errors.New("hba_file names a file that the agent does not manage, so the agent cannot keep clients " +
			"out of the new server (hint: give the lines as pg_hba, or remove hba_file until the cluster is " +
			"bootstrapped)")
	}
	if !cf.ownsIdent(s) {
		return errors.New("ident_file names a file that the agent does not manage, " +
			"so the agent cannot log in to the new server (hint: " +
			"give the lines as pg_ident, or remove ident_file until the cluster is bootstrapped)")
	}
	if dirs, set := s.Parameters["unix_socket_directories"]; set && strings.TrimSpace(dirs) == "" {
		return errors.New("unix_socket_directories is empty, " +
			"but a new server accepts only the agent, over the Unix socket (hint: set a " +
			"directory until the cluster is bootstrapped)")
	}
	return nil
}

// PrepareFirstStart writes the configuration, and closes the server. BootstrapHBA is added to a
// pg_hba.conf that is not given in the settings.
func (cf *Files) PrepareFirstStart(restored bool) error {
	if err := cf.PrepareDir(); err != nil {
		return err
	}
	cf.dropAcceptedHBA() // a backup may have one
	if err := cf.EnsureAccessFiles(); err != nil {
		return err
	}
	if cf.restored.Store(restored); restored {
		if err := cf.ensureHBAFile(); err != nil {
			return err
		}
	}
	if err := cf.CheckClosable(); err != nil { // the settings may have changed since the cluster was begun
		return err
	}
	if s, _ := cf.Current(); len(s.HBA) == 0 {
		raw, err := os.ReadFile(cf.HBAPath())
		if err != nil {
			return err
		}
		all := string(raw) + "\n" + strings.Join(cf.BootstrapHBA, "\n") + "\n"
		if err := cf.writeFile(cf.HBAPath(), []byte(all)); err != nil {
			return err
		}
	}
	if err := cf.CloseAccess(); err != nil {
		return err
	}
	return cf.WriteRole(nil)
}

// LoginRules reports where the rules for logins are, and whether the server accepts TLS.
func (cf *Files) LoginRules() (path string, tls bool) {
	s, _ := cf.Current()
	path = cf.HBAPath()
	if f := s.Parameters["hba_file"]; f != "" {
		path = cf.inConfigDir(f)
	}
	tls, _ = postgres.ParseBool(s.Parameters["ssl"])
	return path, tls
}
