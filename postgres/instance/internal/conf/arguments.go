package conf

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
)

// ServerArguments returns the server's command line. Settings that must match on all members go
// there, so that no file can override them.
func (cf *Files) ServerArguments(s postgres.Settings, control *postgres.Control, standby bool) []string {
	// A data_directory in the files would win over -D, and a clone has the files of its source.
	args := []string{"-D", cf.Data.Path, "--config_file=" + cf.MainFile(), "--data_directory=" + cf.Data.Path}
	settings := cf.Controlled(s, control, standby)
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		args = append(args, "--"+name+"="+settings[name])
	}
	return args
}

// Controlled returns the settings for the command line. A standby's shared memory settings must be
// at least those of the primary whose WAL it replays (PostgreSQL documentation, "Administrator's
// Overview" of hot standby), so larger values in pg_control win. A standby also has no recovery
// target, because reaching one would promote it.
func (cf *Files) Controlled(s postgres.Settings, control *postgres.Control, standby bool) map[string]string {
	all := maps.Clone(s.Controlled)
	if all == nil {
		all = map[string]string{}
	}
	for _, n := range fileOnly {
		delete(all, n)
	}
	all["listen_addresses"], all["port"], all["cluster_name"] = cf.Listen, strconv.Itoa(cf.Port), cf.ClusterName()
	if _, chosen := s.Parameters[initSync]; !chosen && syncfsReportsErrors() {
		all[initSync] = "syncfs"
	}
	if !standby {
		return all
	}
	for name, least := range control.SharedMemory() {
		if n, err := strconv.Atoi(all[name]); err != nil || n < least {
			all[name] = strconv.Itoa(least)
		}
	}
	all["hot_standby"] = "on"
	for _, n := range targetNames {
		all[n] = ""
	}
	if cf.Data.Major() < 16 {
		all["promote_trigger_file"] = ""
	}
	return all
}

// initSync decides how a server that crashed brings its files to disk before it recovers: by an
// fsync of every file, which takes a second for an empty cluster and minutes for a large one, or by
// one syncfs of each file system (PostgreSQL documentation, "Error Handling").
const initSync = "recovery_init_sync_method"

// syncfsReportsErrors reports whether the kernel reports write errors from syncfs, as Linux does
// since 5.8.
func syncfsReportsErrors() bool {
	var u unix.Utsname
	if unix.Uname(&u) != nil {
		return false
	}
	var major, minor int
	if n, _ := fmt.Sscanf(unix.ByteSliceToString(u.Release[:]), "%d.%d", &major, &minor); n != 2 {
		return false
	}
	return major > 5 || (major == 5 && minor >= 8)
}
