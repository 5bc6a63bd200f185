package hatest

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/testing/simclock"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// World is one simulated cluster.
type World struct {
	release          *release         // of the last leader, until the next promotion
	restartedStandby *standbySnapshot // a standby whose rows the next leader must have; nil if none

	restores restores
	upgrades upgrades

	opts  Options
	clock simclock.Clock
	rng   *rand.Rand
	store *memory.Store
	admin *dcs.Client
	nodes []*node

	mix           []feature // of the profile Combined
	isEstablished bool      // the cluster was bootstrapped, and a member has become idle
	source        *source   // of a standby cluster; nil if none

	storeFaultState
	config        []byte
	lastConfig    []byte // the last valid one in the store
	servers       pgmodel.Set
	storeDown     bool
	isEmbedded    bool      // the agents are told that they host the store
	isConsul      bool      // a story has asked for a store that records renewals
	storeRefuses  bool      // the store refuses every request
	storeReadOnly bool      // the store has no room, and refuses every write
	faultsActive  bool      // faults happen now
	healedAt      time.Time // when the faults ended; zero before that
	calmAt        time.Time // when the slow work that they have left is over, too
	isLossy       bool      // single messages are lost and late
	guardCount    int       // guard processes started so far
	agentCount    int
	failsafe      failsafeWorld
	sync          *dcs.Sync // see syncKey
	syncCached    bool
	settingsCache *ha.Settings // see settings

	clients
	leadership
	hold         hold
	operator     operator
	quorum       quorum // of an embedded store
	exempted     map[exemption]bool
	baseBackup   *pgmodel.Copy // the last one; nil if none
	replacedDisk *node         // its data were replaced, and have not caught up; nil if none
	// isRollbackHidden says that nothing shows any more that replacedDisk was rolled back.
	isRollbackHidden bool

	steps, storeOps, guardsFired int
	resets, remedies             int
	instant                      time.Time // the instant that stepsInInstant counts
	stepsInInstant               int
	second                       int64 // the second that stepsInSecond counts
	stepsInSecond                int
	ruleCounts                   map[ha.RuleID]uint64
	log                          strings.Builder
	manualPromotions             []manualPromotion
	promotedAt                   map[postgres.Position]time.Time
	rivalsUnmanagedAt            time.Time // see mayBothWrite
	needsOperator                string
	violation                    string
	lastWritableAt               time.Time // when a server was last writable; see checkWriteOutage
}

// leadership is what the world knows of the last leader.
type leadership struct {
	lastHolder    *node // of the leader key; nil if none
	lastAcquireAt time.Time
	// The WAL of the last primary, as far as it reached.
	leaderEnd     postgres.Position
	leaderLog     []pgmodel.Record
	unpublishedAt time.Time // when a primary last wrote whose position could not be published
	// The largest that any configuration of the history has had.
	longestTTL, longestLoopWait time.Duration
}

// epoch is when every simulated history begins.
var epoch = simclock.Epoch

func newWorld(o Options) *World {
	w := &World{opts: o, rng: rand.New(rand.NewPCG(o.Seed, 0x7461_6e69_7374)), ruleCounts: map[ha.RuleID]uint64{}}
	w.clock.Now, w.exempted = epoch, map[exemption]bool{}
	w.operator = operator{rng: rand.New(rand.NewPCG(o.Seed, 0x6f70)), attempts: map[string]int{}}
	w.isEmbedded = o.Profile == embedded
	w.servers = pgmodel.Set{MaxConnections: 100, Unswept: o.Mutant.Guard == NoSweep, Broken: w.violate}
	w.config, w.lastConfig = []byte(o.Config), []byte(o.Config)
	w.promotedAt = map[postgres.Position]time.Time{}
	w.servers.FailoverSlot = o.Seed%4 == 3
	w.openStore()
	w.settings()
	for i := range o.Nodes {
		n := &node{w: w, name: string(rune('a' + i)), cut: map[string]bool{}}
		n.memberName, n.isPatroni = n.name, o.Profile == Mixed && i%2 == 1
		if layout := siteLayout(o.Seed); o.Profile == sited {
			n.site = string(layout[i%len(layout)])
		}
		n.server = w.servers.Add(n)
		n.server.Faults.Hang = o.Profile == Stuck
		n.server.Faults.LacksLocale = lacksLocale(o.Profile, o.Seed, i)
		n.drawFitness(i)
		n.watchdog = newWatchdog(n)
		w.nodes = append(w.nodes, n)
	}
	if o.Profile == Namesakes {
		w.nodes[len(w.nodes)-1].memberName = w.nodes[0].memberName
	}
	return w
}

// openStore gives the world an empty store.
func (w *World) openStore() {
	w.store = memory.New(w.storeOptions())
	w.admin = dcs.NewClient(w.store.Backend(), dcs.Options{Scope: "sim"})
}

// parseSettings reads the few dynamic settings that the simulator uses.
func (w *World) parseSettings(raw []byte) (ha.Settings, error) {
	c := struct {
		TTL       float64               `json:"ttl"`
		LoopWait  float64               `json:"loop_wait"`
		Retry     float64               `json:"retry_timeout"`
		Lag       int64                 `json:"maximum_lag_on_failover"`
		StartTime float64               `json:"primary_start_timeout"`
		Failsafe  bool                  `json:"failsafe_mode"`
		Timeline  bool                  `json:"check_timeline"`
		Pause     bool                  `json:"pause"`
		Sync      string                `json:"synchronous_mode"`
		Strict    bool                  `json:"synchronous_mode_strict"`
		Count     int                   `json:"synchronous_node_count"`
		CrossSite synchronous.CrossSite `json:"synchronous_cross_site"`
		Standby   ha.StandbySettings    `json:"standby_cluster"`
		Tanist    struct {
			PauseUntil time.Time       `json:"pause_until"`
			Members    map[string]bool `json:"paused_members"`
			Drain      float64         `json:"drain_timeout"`
		} `json:"tanist"`
		Remove removalSettings `json:"postgresql"`
	}{TTL: 30, LoopWait: 10, Retry: 10, Lag: 1 << 20, StartTime: 300, Remove: removalSettings{true, true}}
	if err := json.Unmarshal(raw, &c); raw != nil && err != nil {
		return ha.Settings{}, err
	}
	if c.Standby.Host != "" {
		c.Sync = ""
	}
	d := func(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
	sync := ha.SyncSettings{Mode: synchronous.Mode(c.Sync), Strict: c.Strict, Count: max(c.Count, 1)}
	sync.CrossSite = c.CrossSite
	return ha.Settings{
		TTL:                  d(c.TTL),
		LoopWait:             d(c.LoopWait),
		RetryTimeout:         d(c.Retry),
		MaximumLagOnFailover: c.Lag,
		PrimaryStartTimeout:  d(c.StartTime),
		Failsafe:             c.Failsafe,
		Paused:               c.Pause,
		PausedUntil:          c.Tanist.PauseUntil,
		PrimaryRaceBackoff:   2 * time.Second,
		HandoverTimeout:      5 * time.Second,
		DrainTimeout:         d(c.Tanist.Drain),
		StandbyCluster:       c.Standby.Host != "",
		Standby:              c.Standby,
		CheckTimeline:        c.Timeline,
		PausedMembers:        slices.Sorted(maps.Keys(c.Tanist.Members)),
		Sync:                 sync,
		Tags:                 ha.Tags{FailoverPriority: 1},
		Postgres: postgres.Settings{
			UsePgRewind: true, RemoveOnDiverged: c.Remove.OnDiverged, RemoveOnRewindFailure: c.Remove.OnRewindFailure,
		},
	}, nil
}

// removalSettings are on by default, unlike an agent's, so that a history needs no reinit to heal.
type removalSettings struct {
	OnDiverged      bool `json:"remove_data_directory_on_diverged_timelines"`
	OnRewindFailure bool `json:"remove_data_directory_on_rewind_failure"`
}

// settings are those of the store, or the last that it had.
func (w *World) settings() ha.Settings {
	if w.settingsCache == nil {
		if c, err := w.cluster(); err == nil && c.Config != nil {
			if _, err := w.parseSettings(c.Config.Raw); err == nil {
				w.lastConfig = c.Config.Raw
			}
		}
		s, _ := w.parseSettings(w.lastConfig) // it was parsed before
		w.settingsCache = &s
		w.longestTTL, w.longestLoopWait = max(w.longestTTL, s.TTL), max(w.longestLoopWait, s.LoopWait)
	}
	return *w.settingsCache
}

func (w *World) node(name string) *node {
	for _, n := range w.nodes {
		if n.name == name {
			return n
		}
	}
	return nil
}

func (w *World) logf(format string, args ...any) {
	fmt.Fprintf(&w.log, "%10.3f ", w.clock.Now.Sub(epoch).Seconds())
	fmt.Fprintf(&w.log, format, args...)
	w.log.WriteByte('\n')
}

// onStoreChange notifies the agents that watch the changed key.
func (w *World) onStoreChange(hint dcs.Hint) {
	hint.Key = strings.TrimPrefix(hint.Key, w.admin.Prefix())
	w.restores.hasChanged = w.restores.hasChanged || hint.Key == "restore"
	w.upgrades.hasChanged = w.upgrades.hasChanged || hint.Key == "upgrade"
	w.syncCached = w.syncCached && hint.Key != "sync" && hint.Key != ""
	if hint.Key == "config" || hint.Key == "" {
		w.settingsCache = nil
		w.clock.After(0, func() { w.settings() })
	}
	member := hint.Put && strings.HasPrefix(hint.Key, "members/")
	for _, n := range w.nodes {
		a := n.agent
		if a == nil || member && !a.client.Attentive() {
			continue
		}
		w.clock.After(n.hintDelay(hint), func() { w.deliverHint(a, hint) })
	}
}

// deliverHint delivers a change. If the link is cut, it reports a lost watch once the link is back.
func (w *World) deliverHint(a *agent, h dcs.Hint) {
	if a.n.storeCut || w.storeDown {
		w.clock.After(w.randDuration(300*time.Millisecond, time.Second), func() { w.deliverHint(a, dcs.Hint{}) })
		return
	}
	a.deliver(ha.Hinted{Hint: h})
}

// scheduleExpiry makes sure that the store looks for ended sessions on time.
func (w *World) scheduleExpiry() {
	if t, ok := w.store.NextExpiry(); ok {
		w.clock.At(t.Add(time.Millisecond), func() { w.store.Tick() })
	}
}

// drawRequestOutcome decides what becomes of a request to the store.
func (w *World) drawRequestOutcome(n *node) (memory.Fate, time.Duration) {
	delay := w.randDuration(200*time.Microsecond, 6*time.Millisecond)
	if n.storeCut || w.storeDown {
		return memory.RequestLost, delay
	}
	if w.isLossy {
		switch w.rng.IntN(40) {
		case 0:
			return memory.RequestLost, delay
		case 1:
			return memory.ReplyLost, delay
		case 2:
			return memory.Served, w.randDuration(0, 4*time.Second)
		case 3:
			return memory.Refused, delay
		}
	}
	return memory.Served, delay
}

// replicate lets the server of n receive WAL at random intervals.
func (w *World) replicate(n *node) {
	var again func()
	again = func() {
		if !w.clock.Now.Before(n.slowUntil) {
			n.server.Receive()
		}
		w.clock.After(w.randDuration(5*time.Millisecond, w.opts.ReplicationDelay), again)
	}
	again()
}

// randDuration draws a duration between lo and hi, inclusive.
func (w *World) randDuration(lo, hi time.Duration) time.Duration {
	return lo + time.Duration(w.rng.Int64N(int64(hi-lo)+1))
}

// saveAgentState keeps the counts and the dynamic configuration of an agent that ends.
func (w *World) saveAgentState(a *agent) {
	a.n.config = a.machine.View().ConfigRaw
	for r, n := range a.machine.Counts() {
		w.ruleCounts[r] += n
	}
}
