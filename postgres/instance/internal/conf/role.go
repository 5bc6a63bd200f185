package conf

import (
	"path/filepath"
	"reflect"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// rewrite writes the files for the role that the server has. It reports whether something changed.
func (cf *Files) rewrite() (bool, error) {
	standby := cf.isStandby()
	s := cf.lockUsable(standby)
	for cf.isStandby() != standby { // it was promoted meanwhile
		cf.mu.Unlock()
		standby = !standby
		s = cf.lockUsable(standby)
	}
	defer cf.mu.Unlock()
	var st *Stream
	if standby {
		follows := cf.stream
		st = &follows
	}
	conf, err := cf.writeConf(s, st)
	if err != nil {
		return false, err
	}
	access, err := cf.writeAccess(s)
	return conf || access, err
}

// isStandby reports whether the server was started as a standby and not promoted since: a promotion
// removes the file. If that cannot be looked up, the role stays as it was.
func (cf *Files) isStandby() bool {
	exists, err := disk.Lookup(filepath.Join(cf.Data.Path, "standby.signal"))
	return exists || err != nil && cf.standby.Load()
}

// AsStandby makes the files those of a standby that follows st.
func (cf *Files) AsStandby(st Stream) error {
	if err := cf.Data.Touch("standby.signal"); err != nil {
		return err
	}
	cf.SetStream(st)
	return cf.WriteRole(&st)
}

// WriteRole writes all configuration files, for a standby of st or for a primary (nil).
func (cf *Files) WriteRole(st *Stream) error {
	s := cf.lockUsable(st != nil)
	defer cf.mu.Unlock()
	if _, err := cf.writeConf(s, st); err != nil {
		return err
	}
	_, err := cf.writeAccess(s)
	return err
}

// lockUsable locks cf.mu and returns the validated settings for that role. The lock is not held
// during validation.
func (cf *Files) lockUsable(standby bool) postgres.Settings {
	cf.readDefaults()
	for {
		cf.mu.Lock()
		cf.standby.Store(standby)
		s := cf.settingsForRole(standby)
		cf.mu.Unlock()
		kept, isFallback := s, false
		if !cf.Running() {
			kept, isFallback = cf.Startable(s)
		}
		if !isFallback {
			kept = cf.usableSettings(s)
		}
		cf.mu.Lock()
		if reflect.DeepEqual(cf.settingsForRole(standby), s) {
			return kept
		}
		cf.mu.Unlock()
	}
}
