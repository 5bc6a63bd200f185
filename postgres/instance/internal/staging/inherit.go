package staging

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strconv"
)

// inheritedNames are the parameters that a replay, or the server's start, may depend on. So may the
// parameters of extensions, which have a dot in their names.
var inheritedNames = []string{
	"shared_preload_libraries", "dynamic_library_path", "dynamic_shared_memory_type", "password_encryption",
	"max_active_replication_origins",
}

// ofExtension matches the name of such a parameter.
var ofExtension = regexp.MustCompile(`^\w+\.\w+$`)

// memberParameters are those in the files of the member's server, such as postgresql.base.conf. If
// that is down, they are those of the agent's configuration.
func (j *job) memberParameters(ctx context.Context) map[string]string {
	all := map[string]string{}
	rows, err := j.LocalConn.Query(ctx, "SELECT lower(name), setting FROM pg_file_settings "+
		"WHERE name IS NOT NULL AND setting IS NOT NULL ORDER BY seqno")
	if err != nil {
		j.Log.Debug("the copy gets only the parameters from the agent's configuration", "error", err)
		maps.Copy(all, j.settings.Parameters)
	}
	for _, row := range rows {
		all[*row[0]] = *row[1]
	}
	return all
}

// leastOrigins is how many replication origins a copy can track in any case. The replay ends in a
// PANIC if the cluster once had more, and pg_control does not record that number.
const leastOrigins = 1000

// inheritedSettings are the cluster's values for a private server, with limits that also suffice
// for the time of the backup.
func (j *job) inheritedSettings() map[string]string {
	s := maps.Clone(j.parameters)
	maps.DeleteFunc(s, func(name, _ string) bool {
		return !slices.Contains(inheritedNames, name) && !ofExtension.MatchString(name)
	})
	maps.Copy(s, j.settings.Controlled)
	limits := j.control.SharedMemory()
	if j.data.Major() >= 18 {
		limits["max_active_replication_origins"] = leastOrigins
	} else {
		limits["max_replication_slots"] = leastOrigins
		delete(s, "max_active_replication_origins")
	}
	for name, least := range limits {
		configured, _ := strconv.Atoi(s[name]) // 0 if it is not set
		s[name] = strconv.Itoa(max(configured, least))
	}
	return s
}
