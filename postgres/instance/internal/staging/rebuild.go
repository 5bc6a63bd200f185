package staging

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// In a rebuild, the member and the DCS know nothing yet, so the settings come from the backup.

const (
	dynamicConfigFile = "patroni.dynamic.json"
	// membersFile is in each backup, so that a rebuild can look for members that still run.
	membersFile = "tanist.members"
)

// recordMembers writes membersFile. The backup is worth taking without it.
func (s *Stager) recordMembers() {
	others, errRead := s.Data.ReadMembers()
	raw, err := json.Marshal(append(others, postgres.Upstream{Name: s.Name, Host: s.Host, Port: s.Conf.Port}))
	if err == nil {
		_, err = disk.WriteIfChanged(s.Data.Under(membersFile), raw, s.Data.FileMode())
	}
	if err = cmp.Or(err, errRead); err != nil {
		s.Log.Warn("the backup will not list the members of the cluster", "error", err)
	}
}

// checkRebuild keeps a repeated command from replacing data.
func (j *job) checkRebuild() error {
	if state, _ := j.Data.Condition(); j.Rebuild != "" && state != postgres.DataDirEmpty {
		return fmt.Errorf("%s is not empty", j.Data.Path)
	}
	return nil
}

// readOrigin reports the settings of the backup, and removes from its files what must not apply to
// the new cluster.
func (j *job) readOrigin() error {
	if j.Rebuild == "" {
		return nil
	}
	files := conf.BackupFiles(j.data.Path)
	all, err := files.Parameters()
	o := &restore.Origin{HasHBA: files.HasHBA(), Parameters: maps.Clone(all)}
	err = cmp.Or(err, readJSON(j.data.Under(dynamicConfigFile), &o.Config),
		readJSON(j.data.Under(membersFile), &o.Members))
	if err != nil {
		return err
	}
	o.Members = append(o.Members, listenAddresses(all)...)
	maps.DeleteFunc(o.Parameters, func(name, value string) bool {
		_, isLimit := j.control.SharedMemory()[name]
		isNeeded := isLimit || name == "wal_level" || name == "max_replication_slots" // else Config has them
		return value == "" || !slices.Contains(essentialNames, name) && !(isNeeded && o.Config == nil)
	})
	j.result.Origin = o
	j.replayWith(all)
	var unwanted []string
	if j.Rebuild == restore.Detached {
		unwanted = append([]string{restore.Preload, restore.TimescaleWorkers}, restore.SourceParameters...)
		// If Barman has ever restored the source, this file would bring those settings back.
		if err := j.data.Remove(autoConfOrigin); err != nil {
			return err
		}
	}
	// An agent that starts without its DCS would use the cached configuration.
	return cmp.Or(files.Unset(j.data.FileMode(), unwanted...), j.data.Remove(dynamicConfigFile))
}

// essentialNames are kept even if only the lost member's own file had them.
var essentialNames = []string{
	restore.Preload, "dynamic_library_path", "archive_mode", "archive_command", "archive_timeout",
}

// readJSON accepts a missing file.
func readJSON[T json.RawMessage | []postgres.Upstream](path string, into *T) error {
	raw, err := os.ReadFile(path)
	if err = cmp.Or(err, json.Unmarshal(raw, into)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}

// listenAddresses finds the server that was backed up, also in a backup that no agent has taken.
func listenAddresses(parameters map[string]string) (all []postgres.Upstream) {
	port, _ := strconv.Atoi(parameters["port"]) // it may not be set
	for host := range strings.SplitSeq(parameters["listen_addresses"], ",") {
		if ip, err := netip.ParseAddr(strings.TrimSpace(host)); err == nil && !ip.IsUnspecified() {
			all = append(all, postgres.Upstream{Host: ip.String(), Port: cmp.Or(port, 5432)})
		}
	}
	return all
}

// replayWith gives the private server the backup's parameters, except for those that the operator
// has set since. That is the way out if the WAL needs a setting that is newer than the backup.
func (j *job) replayWith(backup map[string]string) {
	j.settings.Controlled = maps.Clone(j.settings.Controlled)
	for name := range j.settings.Controlled {
		if value := backup[name]; value != "" && name != "max_prepared_transactions" { // see inheritedSettings
			j.settings.Controlled[name] = value
		}
	}
	maps.Copy(backup, j.parameters)
	if j.parameters = backup; j.Rebuild == restore.Detached {
		kept, _ := restore.SplitPreload(backup[restore.Preload])
		j.parameters[restore.Preload] = strings.Join(kept, ",")
	}
}

// detachSubscriptions also takes their connections away: even without a slot, DROP SUBSCRIPTION
// drops the publisher's slots of unfinished table copies. The catalog is shared, so one update
// covers the databases that accept no connections too.
const detachSubscriptions = `UPDATE pg_catalog.pg_subscription
	SET subenabled = false, subslotname = NULL, subconninfo = 'host=/detached-by-tanist'`

// detach cuts a copy off from its source's publishers, and lists its foreign servers.
func (j *job) detach(ctx context.Context, server *privateServer) error {
	if j.Rebuild != restore.Detached {
		return nil
	}
	if _, err := server.query(ctx, j.Roles.Database, detachSubscriptions); err != nil {
		return fmt.Errorf("disable the subscriptions of the copy: %w", err)
	}
	const servers = "SELECT format('%I in the database %I', srvname, current_database()) FROM pg_foreign_server"
	return server.queryEach(ctx, servers, func(_ string, rows [][]*string) error {
		for _, row := range rows {
			j.result.Origin.ForeignServers = append(j.result.Origin.ForeignServers, *row[0])
		}
		return nil
	})
}
