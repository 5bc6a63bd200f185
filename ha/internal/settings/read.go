package settings

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/config/document"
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
	own := root.Sub("tanist")
	readScalars(&sr.result, root, own, own.Sub("backups"))
	sr.readTimeouts(root, own)
	sr.readSlots(root)
	sr.readPause(own)
	sr.readExtraNames(root)
	sr.readMonitor(own.Sub("monitor"))
	sr.result.Sync.Mode, sr.result.Sync.Count = sr.readSyncMode(root), max(sr.result.Sync.Count, 1)
	sr.readCrossSite(root)
	sr.readStandbyCluster(root.Optional("standby_cluster"))
	merged := sr.readPostgres(root)
	sr.checkStandbySlots(root)
	sr.Problems = append(r.Problems, merged.Problems...)
	return sr.result, sr.Report
}

// readScalars reads the rows of [document.Scalars] that belong to the sections.
func readScalars(into *Settings, sections ...*document.Section) {
	for _, row := range document.Scalars(into) {
		for _, s := range sections {
			if row.Section == strings.Join(s.Path, ".") {
				row.Read(s)
			}
		}
	}
}

func (sr *settingsReader) readTimeouts(s, own *document.Section) {
	ttl := sr.readTimeout(s, "ttl", wholeSeconds(sr.result.TTL))
	loop := sr.readTimeout(s, "loop_wait", wholeSeconds(sr.result.LoopWait))
	retry := sr.readTimeout(s, "retry_timeout", wholeSeconds(sr.result.RetryTimeout))
	floor := patroniMinimums
	if own.Has("minimum_ttl") {
		sr.result.MinimumTTL = cmp.Or(sr.result.MinimumTTL, inSeconds(floor.ttl))
		floor = timeoutSeconds{wholeSeconds(sr.result.MinimumTTL), 1, 1}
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

func wholeSeconds(d time.Duration) int64 { return int64(d / time.Second) }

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

// readStandbyCluster reads the remote primary or archive that a standby cluster follows.
func (sr *settingsReader) readStandbyCluster(s *document.Section) {
	if isFalsy(s.Values["host"]) && isFalsy(s.Values["port"]) && isFalsy(s.Values["restore_command"]) {
		return
	}
	sr.result.StandbyCluster = true
	readScalars(&sr.result, s)
	sr.remoteMethods = sr.methodNames(s)
	sr.result.Sync.Mode = synchronous.Off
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

// readCrossSite reads synchronous_cross_site. An unknown word counts as prefer_remote, which
// protects commits best among the modes that cannot block them.
func (sr *settingsReader) readCrossSite(s *document.Section) {
	const key = "synchronous_cross_site"
	sync, text := &sr.result.Sync, s.Text(key, "")
	switch sync.CrossSite = synchronous.CrossSite(strings.ToLower(text)); sync.CrossSite {
	case "", synchronous.AnySite:
		sync.CrossSite = ""
	case synchronous.LocalOnly, synchronous.RemoteOnly, synchronous.PreferLocal, synchronous.PreferRemote,
		synchronous.Balanced:
	default:
		at := s.At(key)
		sr.Replace(s.Reader.Tree.Where(at), "must be any, local_only, remote_only, prefer_local, prefer_remote or "+
			"balanced, and is "+s.Reader.Describe(at, text), "prefer_remote is used until it is corrected")
		sync.CrossSite = synchronous.PreferRemote
	}
	if sync.CrossSite.UsesSites() && sync.Per != "" {
		sr.Notice("tanist.synchronous_per has no effect beside %s; remove one of the two", key)
	}
	if sync.CrossSite.UsesSites() && !sync.On() {
		sr.Notice("%s has no effect while synchronous_mode is off", key)
	}
}

// readPause reads which members are paused, and when maintenance mode ends by itself.
func (sr *settingsReader) readPause(own *document.Section) {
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
