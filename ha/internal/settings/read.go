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

// settingsReader turns the dynamic configuration of a cluster, with the file of a member over it,
// into Settings.
type settingsReader struct {
	member *document.Tree
	s      Settings
	// remoteMethods are the names of standby_cluster.create_replica_methods. Their sections are
	// below postgresql.
	remoteMethods []string
	*document.Report
}

// ReadSettings is for package config, which reads members' files; programs call [Merge]. There is
// no other reader of these keys. Notices are in the report.
func ReadSettings(cluster, member *document.Tree) (Settings, *document.Report) {
	r := &document.Reader{Tree: cluster}
	b := &settingsReader{member: member, Report: &document.Report{Cluster: cluster}}
	root := r.Root()
	b.timeouts(root)
	b.failover(root)
	b.modes(root)
	merged := b.postgres(root)
	b.s.Postgres.KeepDiverged = root.Sub("tanist").Integer("keep_diverged", 1024, 0, 1<<20, "MB") << 20
	b.Problems = append(r.Problems, merged.Problems...)
	return b.s, b.Report
}

func (b *settingsReader) timeouts(s *document.Section) {
	ttl := b.seconds(s, "ttl", 30)
	loop := b.seconds(s, "loop_wait", 10)
	retry := b.seconds(s, "retry_timeout", 10)
	floor := patroniFloors
	if own := s.Sub("tanist"); own.Has("minimum_ttl") {
		n := own.Integer("minimum_ttl", 20, 3, 20, "s")
		floor = times{n, 1, 1}
		b.s.MinimumTTL = inSeconds(n)
	}
	asked := times{ttl, loop, retry}
	used := asked.fit(floor)
	if used != asked && len(b.Fatal) == 0 {
		b.Notice("ttl %d, loop_wait %d and retry_timeout %d do not fit together (at least %d, %d and %d, and loop_wait + 2 * retry_timeout at most ttl): using ttl %d, loop_wait %d and retry_timeout %d",
			asked.ttl, asked.loop, asked.retry, floor.ttl, floor.loop, floor.retry, used.ttl, used.loop, used.retry)
	}
	b.s.TTL, b.s.LoopWait, b.s.RetryTimeout = inSeconds(used.ttl), inSeconds(used.loop), inSeconds(used.retry)
	p := asked.fit(patroniFloors)
	b.s.WithPatroni = Timeouts{TTL: inSeconds(p.ttl), LoopWait: inSeconds(p.loop), RetryTimeout: inSeconds(p.retry)}
}

func inSeconds(n int64) time.Duration { return time.Duration(n) * time.Second }

// seconds reads one of the three times whose type decides whether the whole document is taken.
func (b *settingsReader) seconds(s *document.Section, key string, def int64) int64 {
	v, exists := s.Values[key]
	s.Known[key] = true
	if !exists {
		return def
	}
	n, ok := v.(int64)
	switch v := v.(type) {
	case float64: // as Python's int()
		n, ok = int64(v), math.Abs(v) < document.Forever
	case string:
		decimal, err := strconv.ParseInt(strings.TrimSpace(v), 10, 64) // also with a leading zero
		n, ok = decimal, err == nil
	}
	if !ok || n > document.Forever || n < -document.Forever {
		path := s.At(key)
		b.Fatal = append(b.Fatal, document.Error{Where: s.Reader.Tree.Where(path), What: "must be a whole number of seconds, and is " + s.Reader.Describe(path, v), Hint: "until it is corrected the current settings stay in effect"})
		return def
	}
	return n
}

// times are ttl, loop_wait and retry_timeout in seconds.
type times struct{ ttl, loop, retry int64 }

// patroniFloors are the least that Patroni takes.
var patroniFloors = times{20, 1, 3}

// fit makes the three fit, none below least: two attempts of retry_timeout and one loop_wait must
// end within ttl (Patroni does the same).
func (t times) fit(least times) times {
	t = times{max(t.ttl, least.ttl), max(t.loop, least.loop), max(t.retry, least.retry)}
	switch {
	case 1+2*t.retry > t.ttl:
		t.loop, t.retry = 1, (t.ttl-1)/2
	case t.loop+2*t.retry > t.ttl:
		t.loop = t.ttl - 2*t.retry
	}
	return t
}

func (b *settingsReader) failover(s *document.Section) {
	b.s.MaximumLagOnFailover = s.Integer("maximum_lag_on_failover", 1<<20, 0, math.MaxInt64, "")
	b.s.MaxTimelinesHistory = int(s.Integer("max_timelines_history", 0, 0, math.MaxInt32, ""))
	b.s.CheckTimeline = s.Boolean("check_timeline", false)
	b.s.PrimaryStartTimeout = inSeconds(s.Integer(document.Alias(s, "primary_start_timeout", "master_start_timeout"), 300, 0, document.Forever, "s"))
	b.s.HandoverTimeout = inSeconds(s.Sub("tanist").Integer("handover_timeout", 5, 1, 3600, "s"))
	b.s.PrimaryRaceBackoff = inSeconds(s.Integer("primary_race_backoff", 2, 0, document.Forever, "s"))
	b.s.Slots = b.slots(s)
}

// modes reads failsafe, maintenance and synchronous mode, and whether this is a standby cluster.
func (b *settingsReader) modes(s *document.Section) {
	b.s.Failsafe = s.Boolean("failsafe_mode", false)
	b.pause(s)
	b.sync(s)
	b.standby(s.Optional("standby_cluster"))
}

// standby reads whom a standby cluster copies.
func (b *settingsReader) standby(s *document.Section) {
	if b.s.StandbyCluster = asksForOne(s.Values, "host", "port", "restore_command"); !b.s.StandbyCluster {
		return
	}
	b.s.Standby = StandbySettings{Host: s.Text("host", ""), Port: int(s.Integer("port", 5432, 1, 65535, "")), Slot: s.Text("primary_slot_name", ""),
		RestoreCommand: s.Text("restore_command", ""), ArchiveCleanup: s.Text("archive_cleanup_command", ""), ApplyDelay: s.Text("recovery_min_apply_delay", "")}
	b.remoteMethods = methodNames(s)
	b.s.Sync.Mode = synchronous.Off
}

// sync reads how commits are replicated.
func (b *settingsReader) sync(s *document.Section) {
	b.s.Sync = SyncSettings{Mode: b.syncMode(s), Strict: s.Boolean("synchronous_mode_strict", false),
		Count:  max(int(s.Integer("synchronous_node_count", 1, 0, math.MaxInt32, "")), 1),
		MaxLag: s.Integer("maximum_lag_on_syncnode", -1, -1, math.MaxInt64, ""),
		Per:    s.Sub("tanist").Text("synchronous_per", ""), Demand: s.Sub("tanist").Boolean("demand_synchronous_commit", false)}
	b.s.Sync.CatchUp = inSeconds(s.Sub("tanist").Integer("catch_up_timeout", 0, 1, document.Forever, "s"))
	b.s.PrimaryStopTimeout = inSeconds(s.Integer(document.Alias(s, "primary_stop_timeout", "master_stop_timeout"), 0, 0, document.Forever, "s"))
}

// syncMode reads synchronous_mode. A word that is none of its own was meant to switch it on:
// commits wait for a standby rather than be lost for a typing error.
func (b *settingsReader) syncMode(s *document.Section) synchronous.Mode {
	text, isText := s.Get("synchronous_mode").(string)
	_, known := document.BoolOf(text)
	switch {
	case isText && strings.EqualFold(text, "quorum"):
		return synchronous.Quorum
	case isText && text != "" && !known:
		at := s.At("synchronous_mode")
		b.Replace(s.Reader.Tree.Where(at), "must be on, off or quorum, and is "+s.Reader.Describe(at, text),
			"on is used until it is corrected")
		return synchronous.Priority
	case s.Boolean("synchronous_mode", false):
		return synchronous.Priority
	}
	return synchronous.Off
}

// pause reads maintenance mode, and when it ends by itself.
func (b *settingsReader) pause(s *document.Section) {
	b.s.Paused = s.Boolean("pause", false)
	own := s.Sub("tanist")
	members := own.Sub("paused_members")
	for _, name := range slices.Sorted(maps.Keys(members.Values)) {
		if members.Boolean(name, false) {
			b.s.PausedMembers = append(b.s.PausedMembers, name)
		}
	}
	text := own.Text("pause_until", "")
	if text == "" {
		return
	}
	until, err := time.Parse(time.RFC3339, text)
	if err != nil {
		own.Wrong("pause_until", "a time as in 2026-12-24T18:00:00Z", "")
		return
	}
	b.s.PausedUntil = until
}

// asksForOne reports whether one of the keys, or any if none is named, has a value that is not off.
func asksForOne(values map[string]any, keys ...string) bool {
	for k, v := range values {
		if (len(keys) == 0 || slices.Contains(keys, k)) && v != nil && v != "" && v != int64(0) && v != false {
			return true
		}
	}
	return false
}
