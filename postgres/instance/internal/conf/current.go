package conf

import (
	"errors"
	"io/fs"
	"os"
	"reflect"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
)

// Current returns the settings in force, for the role that the server has, and a standby's
// upstream.
func (cf *Files) Current() (postgres.Settings, Stream) {
	cf.mu.Lock()
	defer cf.mu.Unlock()
	return cf.settingsForRole(cf.standby.Load()), cf.stream
}

// settingsForRole are the settings for a server of that kind. cf.mu is held.
func (cf *Files) settingsForRole(standby bool) postgres.Settings {
	s := cf.settings
	if cf.hasNewDefaults.Load() {
		s = WithDefaultsOf(cf.Data.Major(), s)
	}
	if standby {
		return cf.keepMistyped(s.As(postgres.RoleReplica))
	}
	return cf.keepMistyped(s.As(postgres.RolePrimary))
}

// SetStream records a standby's upstream. The files are updated with the next change.
func (cf *Files) SetStream(st Stream) {
	cf.mu.Lock()
	cf.stream = st
	cf.mu.Unlock()
}

// Set stores the settings s. The files are updated at the next start, or by Adapt.
func (cf *Files) Set(s postgres.Settings) {
	cf.mu.Lock()
	cf.settings = s
	s = cf.settingsForRole(cf.standby.Load())
	cf.mu.Unlock()
	if b := cf.fallback.Load(); b != nil && !reflect.DeepEqual(b.wanted, startSettingsOf(s)) {
		cf.fallback.Store(nil)
	}
	cf.changeCount.Add(1)
}

// Changes returns how often the settings were set.
func (cf *Files) Changes() uint64 { return cf.changeCount.Load() }

// RetryRejected allows a retry of the settings that PostgreSQL rejected or failed to start with:
// what they refer to may have changed.
func (cf *Files) RetryRejected() {
	cf.validation.clearRejections()
	cf.fallback.Store(nil)
}

// LoadState reads from the files the state that an earlier agent left.
func (cf *Files) LoadState() {
	cf.readDefaults()
	cf.mu.Lock()
	cf.stream = cf.readStream()
	cf.mu.Unlock()
	cf.standby.Store(cf.isStandby())
	cf.LoadAccessState()
}

// LoadAccessState reads whether the running or next server rejects ordinary clients. A read error
// leaves the state unchanged.
func (cf *Files) LoadAccessState() {
	raw, err := os.ReadFile(cf.HBAPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		cf.Log.Warn("pg_hba.conf cannot be read", "error", err)
		return
	}
	cf.closed.Store(rejectsOrdinaryClients(raw))
	cf.held.Store(strings.HasPrefix(string(raw), HeldMark))
	cf.restored.Store(strings.HasPrefix(string(raw), ClosedMark+"\n"+restoredMark))
}

// Closed reports whether the server keeps ordinary clients out.
func (cf *Files) Closed() bool { return cf.closed.Load() }

// UseEnglishMessages decides whether the next files make the server write English messages. It
// returns the previous value.
func (cf *Files) UseEnglishMessages(on bool) (before bool) { return cf.useEnglishMessages.Swap(on) }
