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
	shortExit *shortExit // the last leader, if it exited while no standby had all its WAL
	complete  *elector   // a standby whose rows the next leader must have; nil: none

	opts  Options
	eng   simclock.Clock
	rng   *rand.Rand
	store *memory.Store
	admin *dcs.Client
	nodes []*node

	mix    []feature // of the profile Combined
	ran    bool      // the cluster was founded, and a member has come to rest
	source *source   // of a standby cluster; nil: there is none

	storeKind
	config        []byte
	servers       pgmodel.Set
	storeDown     bool
	refuses       bool      // the store says no to everything
	readOnly      bool      // the store has no room, and refuses every write
	faulty        bool      // faults happen now
	healed        time.Time // when the faults of a history were over; zero: they are not
	lossy         bool      // single messages are lost and late
	guards        int       // processes, ever
	agents        int
	rows          []ack     // acknowledged rows, in order
	operatorUntil time.Time // a failover by an operator may lose rows until then
	failsafe      failsafeWorld
	sync          *dcs.Sync // see syncKey
	syncRead      bool
	commits       []commit     // that wait for a synchronous standby
	kept          map[int]bool // rows that were acknowledged, and that no election may lose
	// rows that were acknowledged as somebody had removed the names, while /sync still promised
	// more
	early map[int]*node

	steps, ops, fenced int
	resets             int
	instant            time.Time // to count the steps of
	stepsNow           int
	second             int64 // to count the steps of
	stepsInSecond      int
	counts             map[ha.RuleID]uint64
	lines              strings.Builder
	byHand             []handPromotion
	needsPerson        string
	violation          string
	written            time.Time // when a server took writes last; see checkPause
}

// ack is a row that a server acknowledged.
type ack struct {
	row  int
	at   time.Time
	node *node // nil: the source of a standby cluster

	leftBehind bool // it was lost as C7 allows
}

// epoch is when every simulated history begins.
var epoch = simclock.Epoch

func newWorld(o Options) *World {
	w := &World{opts: o, rng: rand.New(rand.NewPCG(o.Seed, 0x7461_6e69_7374)), counts: map[ha.RuleID]uint64{}}
	w.eng.Now = epoch
	w.servers = pgmodel.Set{MaxConnections: 100, Unswept: o.Mutant.Guard == NoSweep, Broken: w.violate}
	w.config = []byte(o.Config)
	w.store = memory.New(w.storeOptions())
	w.admin = dcs.NewClient(w.store.Backend(), dcs.Options{Scope: "sim"})
	for i := range o.Nodes {
		n := &node{w: w, name: string(rune('a' + i)), cut: map[string]bool{}}
		n.called, n.patroni = n.name, o.Profile == Mixed && i%2 == 1
		n.server = w.servers.Add(n)
		n.server.Faults.Hang = o.Profile == Stuck
		n.watchdog = newWatchdog(n)
		w.nodes = append(w.nodes, n)
	}
	if o.Profile == Namesakes {
		w.nodes[len(w.nodes)-1].called = w.nodes[0].called
	}
	return w
}

// parse reads the few dynamic settings that the simulator uses.
func (w *World) parse(raw []byte) (ha.Settings, error) {
	c := struct {
		TTL       float64            `json:"ttl"`
		LoopWait  float64            `json:"loop_wait"`
		Retry     float64            `json:"retry_timeout"`
		Lag       int64              `json:"maximum_lag_on_failover"`
		StartTime float64            `json:"primary_start_timeout"`
		Failsafe  bool               `json:"failsafe_mode"`
		Timeline  bool               `json:"check_timeline"`
		Pause     bool               `json:"pause"`
		Sync      string             `json:"synchronous_mode"`
		Strict    bool               `json:"synchronous_mode_strict"`
		Count     int                `json:"synchronous_node_count"`
		Standby   ha.StandbySettings `json:"standby_cluster"`
		Tanist    struct {
			PauseUntil time.Time       `json:"pause_until"`
			Members    map[string]bool `json:"paused_members"`
		} `json:"tanist"`
	}{TTL: 30, LoopWait: 10, Retry: 10, Lag: 1 << 20, StartTime: 300}
	if err := json.Unmarshal(raw, &c); raw != nil && err != nil {
		return ha.Settings{}, err
	}
	if c.Standby.Host != "" {
		c.Sync = ""
	}
	d := func(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
	return ha.Settings{TTL: d(c.TTL), LoopWait: d(c.LoopWait), RetryTimeout: d(c.Retry), MaximumLagOnFailover: c.Lag,
		PrimaryStartTimeout: d(c.StartTime), Failsafe: c.Failsafe, Paused: c.Pause, PausedUntil: c.Tanist.PauseUntil, PrimaryRaceBackoff: 2 * time.Second, HandoverTimeout: 5 * time.Second,
		StandbyCluster: c.Standby.Host != "", Standby: c.Standby, CheckTimeline: c.Timeline,
		PausedMembers: slices.Sorted(maps.Keys(c.Tanist.Members)),
		Sync:          ha.SyncSettings{Mode: synchronous.Mode(c.Sync), Strict: c.Strict, Count: max(c.Count, 1)},
		Tags:          ha.Tags{FailoverPriority: 1}, Postgres: postgres.Settings{UsePgRewind: true, RemoveOnDiverged: true, RemoveOnRewindFailure: true}}, nil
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
	fmt.Fprintf(&w.lines, "%10.3f ", w.eng.Now.Sub(epoch).Seconds())
	fmt.Fprintf(&w.lines, format, args...)
	w.lines.WriteByte('\n')
}

// changed tells every node that can hear it what has changed in the store.
func (w *World) changed(hint dcs.Hint) {
	hint.Key = strings.TrimPrefix(hint.Key, w.admin.Prefix())
	w.syncRead = w.syncRead && hint.Key != "sync" && hint.Key != ""
	member := hint.Put && strings.HasPrefix(hint.Key, "members/")
	for _, n := range w.nodes {
		a := n.agent
		if a == nil || member && !a.client.Attentive() {
			continue
		}
		w.eng.After(n.hintDelay(hint), func() { w.hint(a, hint) })
	}
}

// hint delivers a change, or, over a cut link, the news after it is mended that the watch was lost.
func (w *World) hint(a *agent, h dcs.Hint) {
	if a.n.storeCut || w.storeDown {
		w.eng.After(w.bounded(300*time.Millisecond, time.Second), func() { w.hint(a, dcs.Hint{}) })
		return
	}
	a.deliver(ha.Hinted{Hint: h})
}

// scheduleExpiry makes sure that the store looks for ended sessions on time.
func (w *World) scheduleExpiry() {
	if t, ok := w.store.NextExpiry(); ok {
		w.eng.At(t.Add(time.Millisecond), func() { w.store.Tick() })
	}
}

// storeFate decides what becomes of a request to the store.
func (w *World) storeFate(n *node) (memory.Fate, time.Duration) {
	delay := w.bounded(200*time.Microsecond, 6*time.Millisecond)
	if n.storeCut || w.storeDown {
		return memory.RequestLost, delay
	}
	if w.lossy {
		switch w.rng.IntN(40) {
		case 0:
			return memory.RequestLost, delay
		case 1:
			return memory.ReplyLost, delay
		case 2:
			return memory.Served, w.bounded(0, 4*time.Second)
		case 3:
			return memory.Refused, delay
		}
	}
	return memory.Served, delay
}

// poll asks another node's agent, at the address that its member key tells.
func (w *World) poll(a *agent, r ha.Request, m dcs.Member, lsn postgres.LSN) {
	name, host := m.Name, hostOf(m)
	there := w.bounded(300*time.Microsecond, 5*time.Millisecond)
	lost := w.lossy && w.rng.IntN(40) == 0
	silent := func() {
		w.eng.At(r.Deadline, func() {
			a.deliver(ha.PeerAnswered{ID: r.ID, Sent: r.Sent, Answer: ha.PeerAnswer{Name: name, Problem: "timeout"}, LSN: lsn})
		})
	}
	var ask func()
	ask = func() {
		to := w.node(host)
		if to == nil || to.agent == nil {
			a.deliver(ha.PeerAnswered{ID: r.ID, Sent: r.Sent, Answer: ha.PeerAnswer{Name: name, Problem: "connection refused"}, LSN: lsn})
			return
		}
		if lost || a.n.cut[host] || to.cut[a.n.name] || w.eng.Now.Before(to.pausedUntil) {
			silent()
			return
		}
		answer := to.answer()
		// to answer it took a look, and sees that its server lets it in again
		if to.agent.machine.View().Local.Obs.SQL == nil && answer.Position.LSN != 0 {
			to.agent.deliver(ha.Commanded{Command: ha.Look{}})
		}
		if lsn != 0 && !to.patroni && answer.Position.LSN < lsn && w.eng.Now.Before(r.Sent.Add(time.Second)) {
			w.eng.After(5*time.Millisecond, ask)
			return
		}
		w.eng.After(there, func() { a.deliver(ha.PeerAnswered{ID: r.ID, Sent: r.Sent, Answer: answer, LSN: lsn}) })
	}
	w.eng.After(there, ask)
}

// hostOf is the host of a member's address.
func hostOf(m dcs.Member) string {
	host, _, _ := strings.Cut(strings.TrimPrefix(m.Data.APIURL, "http://"), ":")
	return host
}

// answer is what GET /patroni would say.
func (n *node) answer() (p ha.PeerAnswer) {
	o := n.server.Observe()
	defer n.qualify(&p, o)
	p = ha.PeerAnswer{
		Name:      n.called,
		Reachable: true,
		StartID:   fmt.Sprintf("%s-%d", n.name, n.agent.id),
		Role:      dcs.RoleReplica,
		State:     dcs.StateRunning,
	}
	v := n.agent.machine.View()
	p.WatchdogFailed = v.StandsAside(n.agent.now())
	p.Leads = (v.Lease.State == ha.LeaseHeld || v.Lease.State == ha.LeasePromised) && v.Lease.Auth.Holds(n.agent.now())
	p.FailsafeActive = p.Leads && v.Lease.Auth.ByFailsafe || n.agent.now().Before(v.Failsafe.Promise.Until)
	if o.Control != nil {
		p.SystemID = o.Control.SystemID
	}
	switch {
	case o.SQL == nil:
		p.State = stateWithoutSQL(v, &o)
		if v.Local.WasPrimary && v.Lease.State == ha.LeaseHeld && !v.Local.Crashed.IsZero() {
			p.Role = dcs.RolePrimary // it has crashed, and may start again in place
		}
		return p
	case o.Closed:
		p.InRecovery = true
		return p
	}
	p.InRecovery, p.Position = o.SQL.InRecovery, o.SQL.Position()
	p.Writable, p.NotStreaming = !o.SQL.InRecovery, o.SQL.InRecovery && o.SQL.Receiver == nil
	if p.Writable {
		p.Role = dcs.RolePrimary
	}
	return p
}

// replicate lets the server of n receive, over and over.
func (w *World) replicate(n *node) {
	var again func()
	again = func() {
		if !w.eng.Now.Before(n.slowUntil) {
			n.server.Receive()
		}
		w.eng.After(w.bounded(5*time.Millisecond, w.opts.ReplicationDelay), again)
	}
	again()
}

// bounded is a duration between two bounds.
func (w *World) bounded(lo, hi time.Duration) time.Duration {
	return lo + time.Duration(w.rng.Int64N(int64(hi-lo)+1))
}

// write lets a client commit a row on every server that takes it.
func (w *World) write() {
	for _, n := range w.nodes {
		if n.server.Writable() {
			row := len(w.rows) + 1
			n.server.Write(row)
			w.rows = append(w.rows, ack{row: row, at: w.eng.Now, node: n})
			w.commit(n, row)
		}
	}
	if w.source != nil {
		w.source.write()
	}
	w.acknowledge()
	w.eng.After(w.bounded(20*time.Millisecond, 300*time.Millisecond), w.write)
}

// collect keeps the counts and the dynamic configuration of an agent that ends.
func (w *World) collect(a *agent) {
	a.n.config = a.machine.View().ConfigRaw
	for r, n := range a.machine.Counts() {
		w.counts[r] += n
	}
}
