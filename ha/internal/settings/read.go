package settings

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/input/document"
)

// settingsReader combines the dynamic configuration of a cluster and the file of a member into
// Settings.
type settingsReader struct {
	memberFile *document.Tree
	result     Settings
	// remoteMethods are the names of standby_cluster.create_replica_methods. Their sections are
	// below postgresql.
	remoteMethods []string
	*document.Report
}

// ReadSettings is the only reader of the dynamic configuration's keys. Package config and the tools
// use it, and embedding programs call [Merge]. The report holds the notices.
func ReadSettings(cluster, member *document.Tree) (Settings, *document.Report) {
	r := &document.Reader{Tree: cluster}
	sr := &settingsReader{memberFile: member, Report: &document.Report{Cluster: cluster}}
	root := r.Root()
	sr.readTimeouts(root)
	sr.readFailover(root)
	sr.readModes(root)
	merged := sr.readPostgres(root)
	sr.result.Postgres.KeepDiverged = root.Sub("tanist").Integer("keep_diverged", 1024, 0, 1<<20, "MB") << 20
	sr.Problems = append(r.Problems, merged.Problems...)
	return sr.result, sr.Report
}

func (sr *settingsReader) readTimeouts(s *document.Section) {
	ttl := sr.readTimeout(s, "ttl", 30)
	loop := sr.readTimeout(s, "loop_wait", 10)
	retry := sr.readTimeout(s, "retry_timeout", 10)
	floor := patroniMinimums
	if own := s.Sub("tanist"); own.Has("minimum_ttl") {
		n := own.Integer("minimum_ttl", 20, 3, 20, "s")
		floor = timeoutSeconds{n, 1, 1}
		sr.result.MinimumTTL = inSeconds(n)
	}
	requested := timeoutSeconds{ttl, loop, retry}
	used := requested.fit(floor)
	if used != requested && len(sr.Fatal) == 0 {
		sr.Notice("ttl %d, loop_wait %d and retry_timeout %d do not fit together "+
			"(at least %d, %d and %d, and loop_wait + 2 * retry_timeout at most ttl): "+
			"using ttl %d, loop_wait %d and retry_timeout %d",
			requested.ttl, requested.loop, requested.retry,
			floor.ttl, floor.loop, floor.retry,
			used.ttl, used.loop, used.retry)
	}
	sr.result.TTL = inSeconds(used.ttl)
	sr.result.LoopWait = inSeconds(used.loop)
	sr.result.RetryTimeout = inSeconds(used.retry)
	p := requested.fit(patroniMinimums)
	sr.result.WithPatroni = Timeouts{
		TTL:          inSeconds(p.ttl),
		LoopWait:     inSeconds(p.loop),
		RetryTimeout: inSeconds(p.retry),
	}
}

func inSeconds(n int64) time.Duration { return time.Duration(n) * time.Second }

// readTimeout reads ttl, loop_wait or retry_timeout. An invalid value rejects the whole document.
func (sr *settingsReader) readTimeout(s *document.Section, key string, def int64) int64 {
	v, exists := s.Values[key]
	s.Known[key] = true
	if !exists {
		return def
	}
	n, ok := v.(int64)
	switch v := v.(type) {
	case float64: // as Python's int()
		n, ok = int64(v), math.Abs(v) < document.MaxSeconds
	case string:
		decimal, err := strconv.ParseInt(strings.TrimSpace(v), 10, 64) // also with a leading zero
		n, ok = decimal, err == nil
	}
	if !ok || n > document.MaxSeconds || n < -document.MaxSeconds {
		path := s.At(key)
		sr.Fatal = append(sr.Fatal, document.Error{
			Where: s.Reader.Tree.Where(path),
			What:  "must be a whole number of seconds, and is " + s.Reader.Describe(path, v),
			Hint:  "until it is corrected the current settings stay in effect",
		})
		return def
	}
	return n
}

// timeoutSeconds holds ttl, loop_wait and retry_timeout in seconds.
type timeoutSeconds struct{ ttl, loop, retry int64 }

// patroniMinimums are the smallest timeouts that Patroni accepts.
var patroniMinimums = timeoutSeconds{20, 1, 3}

// fit adjusts the timeouts as Patroni does: none is below least, and two attempts of retry_timeout
// and one loop_wait end within ttl.
func (t timeoutSeconds) fit(least timeoutSeconds) timeoutSeconds {
	t = timeoutSeconds{max(t.ttl, least.ttl), max(t.loop, least.loop), max(t.retry, least.retry)}
	switch {
	case 1+2*t.retry > t.ttl:
		t.loop, t.retry = 1, (t.ttl-1)/2
	case t.loop+2*t.retry > t.ttl:
		t.loop = t.ttl - 2*t.retry
	}
	return t
}

func (sr *settingsReader) readFailover(s *document.Section) {
	sr.result.MaximumLagOnFailover = s.Integer("maximum_lag_on_failover", 1<<20, 0, math.MaxInt64, "")
	sr.result.MaxTimelinesHistory = int(s.Integer("max_timelines_history", 0, 0, math.MaxInt32, ""))
	sr.result.CheckTimeline = s.Boolean("check_timeline", false)
	startKey := document.Alias(s, "primary_start_timeout", "master_start_timeout")
	sr.result.PrimaryStartTimeout = inSeconds(s.Integer(startKey, 300, 0, document.MaxSeconds, "s"))
	sr.result.HandoverTimeout = inSeconds(s.Sub("tanist").Integer("handover_timeout", 5, 1, 3600, "s"))
	sr.result.DrainTimeout = inSeconds(s.Sub("tanist").Integer("drain_timeout", 2, 0, 20, "s"))
	sr.result.PrimaryRaceBackoff = inSeconds(s.Integer("primary_race_backoff", 2, 0, document.MaxSeconds, "s"))
	sr.result.Slots = sr.readSlots(s)
}

// readModes reads failsafe, maintenance and synchronous mode, and whether this is a standby
// cluster.
func (sr *settingsReader) readModes(s *document.Section) {
	sr.result.Failsafe = s.Boolean("failsafe_mode", false)
	sr.readPause(s)
	sr.readSync(s)
	sr.readStandbyCluster(s.Optional("standby_cluster"))
}

// readStandbyCluster reads the remote primary or archive that a standby cluster follows.
func (sr *settingsReader) readStandbyCluster(s *document.Section) {
	sr.result.StandbyCluster = isSet(s.Values["host"]) || isSet(s.Values["port"]) || isSet(s.Values["restore_command"])
	if !sr.result.StandbyCluster {
		return
	}
	sr.result.Standby = StandbySettings{
		Host:           s.Text("host", ""),
		Port:           int(s.Integer("port", 5432, 1, 65535, "")),
		Slot:           s.Text("primary_slot_name", ""),
		RestoreCommand: s.Text("restore_command", ""),
		ArchiveCleanup: s.Text("archive_cleanup_command", ""),
		ApplyDelay:     s.Text("recovery_min_apply_delay", ""),
	}
	sr.remoteMethods = methodNames(s)
	sr.result.Sync.Mode = synchronous.Off
}

// readSync reads how commits are replicated.
func (sr *settingsReader) readSync(s *document.Section) {
	sr.result.Sync = SyncSettings{
		Mode:   sr.readSyncMode(s),
		Strict: s.Boolean("synchronous_mode_strict", false),
		Count:  max(int(s.Integer("synchronous_node_count", 1, 0, math.MaxInt32, "")), 1),
		MaxLag: s.Integer("maximum_lag_on_syncnode", -1, -1, math.MaxInt64, ""),
		Per:    s.Sub("tanist").Text("synchronous_per", ""),
		Demand: s.Sub("tanist").Boolean("demand_synchronous_commit", false),
	}
	sr.result.Sync.CatchUp = inSeconds(s.Sub("tanist").Integer("catch_up_timeout", 0, 1, document.MaxSeconds, "s"))
	stopKey := document.Alias(s, "primary_stop_timeout", "master_stop_timeout")
	sr.result.PrimaryStopTimeout = inSeconds(s.Integer(stopKey, 0, 0, document.MaxSeconds, "s"))
}

// readSyncMode reads synchronous_mode. An unknown word counts as on, so that a typing error makes
// commits wait for a standby instead of losing them.
func (sr *settingsReader) readSyncMode(s *document.Section) synchronous.Mode {
	text, isText := s.Get("synchronous_mode").(string)
	_, known := document.BoolOf(text)
	switch {
	case isText && strings.EqualFold(text, "quorum"):
		return synchronous.Quorum
	case isText && text != "" && !known:
		at := s.At("synchronous_mode")
		sr.Replace(s.Reader.Tree.Where(at), "must be on, off or quorum, and is "+s.Reader.Describe(at, text),
			"on is used until it is corrected")
		return synchronous.Priority
	case s.Boolean("synchronous_mode", false):
		return synchronous.Priority
	}
	return synchronous.Off
}

// readPause reads maintenance mode, and when it ends by itself.
func (sr *settingsReader) readPause(s *document.Section) {
	sr.result.Paused = s.Boolean("pause", false)
	own := s.Sub("tanist")
	members := own.Sub("paused_members")
	for _, name := range slices.Sorted(maps.Keys(members.Values)) {
		if members.Boolean(name, false) {
			sr.result.PausedMembers = append(sr.result.PausedMembers, name)
		}
	}
	text := own.Text("pause_until", "")
	if text == "" {
		return
	}
	until, err := time.Parse(time.RFC3339, text)
	if err != nil {
		own.FailValue("pause_until", "a time as in 2026-12-24T18:00:00Z", "")
		return
	}
	sr.result.PausedUntil = until
}

// isSet reports whether Patroni takes a value as set: it is not null, false, zero or empty.
func isSet(value any) bool {
	switch v := value.(type) {
	case []any:
		return len(v) > 0
	case map[string]any:
		return len(v) > 0
	}
	return value != nil && value != "" && value != false && value != int64(0) && value != 0.0
}
