package operate

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/pg/sizing"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
)

// configSection is a JSON object in a dynamic configuration. A missing one is nil.
type configSection map[string]any

func (s configSection) sub(key string) configSection {
	sub, _ := s[key].(map[string]any)
	return sub
}

func (s configSection) ensure(key string) configSection {
	if s.sub(key) == nil {
		s[key] = map[string]any{}
	}
	return s.sub(key)
}

// remove ignores the case, as PostgreSQL does in the names of parameters.
func (s configSection) remove(keys ...string) {
	for key := range s {
		if slices.Contains(keys, strings.ToLower(key)) {
			delete(s, key)
		}
	}
}

var slotSections = []string{"slots", "permanent_slots", "permanent_replication_slots"}

// rebuiltSettings is the dynamic configuration of a rebuilt cluster, while it is put together.
type rebuiltSettings struct {
	root, pg configSection
	warnings []string
}

// warnOf adds a warning about names, if there are any.
func (s *rebuiltSettings) warnOf(text string, names []string) {
	if len(names) > 0 {
		s.warnings = append(s.warnings, text+": "+strings.Join(names, ", "))
	}
}

// rebuiltConfig returns the backup's dynamic configuration, fitted to a new cluster. The parameters
// in present, which is that of the DCS, are the operator's corrections.
func rebuiltConfig(got restore.Result, present []byte, o RebuildOptions) (config []byte, warnings []string, err error) {
	s, err := settingsOfOrigin(got.Origin, o)
	if err != nil {
		return nil, nil, err
	}
	corrections := document.ClusterParameters(present, "parameters")
	s.fitMemory(got.Origin.Config, corrections, o.Memory)
	for name, value := range corrections {
		s.pg.ensure("parameters").remove(name)
		s.pg.ensure("parameters")[name] = value
	}
	subscriptions := cmp.Or(got.Replication, &restore.Replication{}).Subscriptions
	if o.Copy {
		s.detach(cmp.Or(corrections[restore.Preload], got.Origin.Parameters[restore.Preload]))
		s.warnOf("these subscriptions are disabled, and have lost their slots and connections", subscriptions)
		s.warnOf("queries on the copy can still read and WRITE through these foreign servers",
			got.Origin.ForeignServers)
	} else {
		s.dropMemberSlots(got.Origin.Members)
		s.warnOf("the publishers of these subscriptions do not send rows again that the archive lacks, so copy the "+
			"subscribed tables again", subscriptions)
	}
	config, err = json.Marshal(s.root)
	merged, errMerge := ha.Merge(ha.DefaultSettings(), config)
	if errMerge != nil { // the operator can correct that afterwards, and has no other backup
		s.warnings = append(s.warnings, "correct these settings with tanistctl edit-config: "+errMerge.Error())
	}
	if merged.Sync.On() && merged.Sync.Strict {
		s.warnings = append(s.warnings, "in strict synchronous mode, commits will wait until a standby has joined")
	}
	if !o.Copy && merged.Postgres.Parameter(postgres.RolePrimary, "archive_command") == "" {
		s.warnings = append(s.warnings, "the cluster will not archive its WAL until you run tanistctl backup --setup")
	}
	return config, s.warnings, err
}

// settingsOfOrigin leaves out what would keep the cluster from getting a primary.
func settingsOfOrigin(origin *restore.Origin, o RebuildOptions) (*rebuiltSettings, error) {
	s, raw := &rebuiltSettings{}, []byte(origin.Config)
	if raw == nil {
		raw = o.Defaults
		s.warnings = append(s.warnings, "the backup has no dynamic configuration, so the cluster gets the defaults")
	}
	whole, err := o.Tool, error(nil)
	if raw != nil {
		whole, _, err = document.Patch(o.Tool, raw)
	}
	if err == nil {
		s.root, err = document.DecodeObject(whole)
	}
	if err != nil {
		return nil, err
	}
	if s.pg = s.root.ensure("postgresql"); origin.Config == nil && origin.HasHBA {
		s.pg.remove("pg_hba") // the defaults may admit more than the backup's file
	}
	shared := document.ClusterParameters(whole, "parameters")
	for name, value := range origin.Parameters {
		if _, isSet := shared[name]; !isSet {
			s.pg.ensure("parameters")[name] = value
		}
	}
	s.root.remove("pause", "standby_cluster")
	s.root.sub("tanist").remove("pause_until", "paused_members")
	return s, nil
}

// fitMemory adds corrections for a host that is too small for the backup's configuration. A refusal
// would discard a restore that may have taken hours.
func (s *rebuiltSettings) fitMemory(backup []byte, corrections map[string]string, memory int64) {
	buffers := document.ClusterParameters(backup, "parameters")[sizing.SharedBuffers]
	if memory <= 0 || memory >= sizing.Needed(buffers) || corrections[sizing.SharedBuffers] != "" {
		return
	}
	sized := sizing.For(memory)
	maps.DeleteFunc(sized, func(name, _ string) bool { return corrections[name] != "" })
	maps.Copy(corrections, sized)
	s.warnings = append(s.warnings, "the backup's shared_buffers of "+buffers+" is more than half of this host's "+
		"memory, so the cluster gets "+sized.String())
}

// dropMemberSlots removes the permanent slots of former members, which would keep WAL for ever.
func (s *rebuiltSettings) dropMemberSlots(former []postgres.Upstream) {
	for _, key := range slotSections {
		for _, m := range former {
			s.root.sub(key).remove(postgres.SlotName(m.Name))
		}
		s.warnOf("these slots are created again at the end of the WAL, so resynchronize their consumers, or remove "+
			"them", slices.Sorted(maps.Keys(s.root.sub(key))))
	}
}

// detach removes all by which a copy would act on its source, or pass for it. preload is the value
// that the source's server ran with.
func (s *rebuiltSettings) detach(preload string) {
	s.root.remove(slotSections...)
	s.root.remove("tls")
	if isStrict, _ := document.BoolOf(s.root["synchronous_mode_strict"]); isStrict {
		s.root["synchronous_mode_strict"] = false
		s.warnings = append(s.warnings, "synchronous_mode_strict is turned off, so that the copy accepts commits "+
			"without a standby")
	}
	s.root.sub("tanist").remove("backups", "monitor")
	s.pg.remove("backup_tool", "backup_tool_command", "barman_server", "recovery_conf", "callbacks", "pre_promote",
		"before_stop", "create_replica_methods", "create_replica_method")
	for key := range s.pg {
		if strings.HasPrefix(key, "parameters") { // also those for one role
			s.pg.sub(key).remove(restore.SourceParameters...)
			s.pg.sub(key).remove(restore.Preload, restore.TimescaleWorkers)
		} else if s.pg.sub(key)["command"] != nil { // a method that creates replicas
			delete(s.pg, key)
		}
	}
	// These override a file that the backup's configuration includes from this host.
	kept, active := restore.SplitPreload(preload)
	parameters := s.pg.ensure("parameters")
	parameters["archive_mode"], parameters[restore.Preload] = "off", strings.Join(kept, ",")
	if strings.Contains(preload, "timescaledb") {
		parameters[restore.TimescaleWorkers] = "0"
	}
	s.warnOf("these libraries run jobs or connect to other servers, and are not loaded", active)
	s.warnOf("these libraries are still preloaded, with any background workers that they have", kept)
}
