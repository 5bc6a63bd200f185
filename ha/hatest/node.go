package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// node is one simulated host: an agent, which may be dead or paused, a server, and a guard.
type node struct {
	w          *World
	name       string // of the host
	memberName string // its agent's name
	server     *pgmodel.Server
	guards     []*guard // the processes, of this agent and of earlier ones
	agent      *agent   // nil if killed

	watchdog *watchdog

	pausedUntil    time.Time
	frozen         bool     // the whole host
	afterThaw      []func() // what its server does when the host resumes
	killAtTakeover bool     // kill the next agent when it arms its guard for a key that it took over
	// endedSession is the session that the store has ended early. The agent must be able to notice
	// that (safety 1.7).
	endedSession       string
	isUnguarded        bool            // its guard was killed or frozen, and none was armed since
	deposedReplyUntil  time.Time       // until then, a deposed store leader answers its keepalives
	storeCut           bool            // no message to or from the store
	frozenUntil        time.Time       // the planned end of its last freeze
	storeCutEndedAt    time.Time       // the end of the last cut from the store
	cut                map[string]bool // no message to that node
	reconnectedAt      time.Time       // the end of the last cut of all its links
	lastFaultAt        time.Time       // the last fault that concerned it
	noFailover         bool
	configureFailures  int       // how many of the next configuration writes fail with a full disk
	guardStartFailures int       // how many of the next guards cannot be started
	guardsDelayedUntil time.Time // see delayGuards
	manuallyStoppedPID int       // the last postmaster that an operator stopped
	slowUntil          time.Time // its server receives nothing until then, and stays connected
	// backlogUntil is the planned end of a pause that was cut short. The actions that the agent
	// deferred begin only then.
	backlogUntil    time.Time
	agentSyncNames  string   // synchronous_standby_names as its agent last set it
	manualSyncNames []string // values set by hand since the agent's value was last in effect
	hasRivalPrimary bool     // its server and another are writable, after a manual promotion
	fitness         fitness
	isPatroni       bool // it behaves as a member of Patroni does (see Mixed)
	// unreplicatedRow is the last row of its crashed primary. No client may see it before a standby
	// has it.
	unreplicatedRow *pgmodel.Record
	hasRunWithRow   bool         // the server has run since that row was noted
	recoveredBy     *agent       // that ran its crash recovery for a rewind; nil once it follows
	unpublishedEnd  postgres.LSN // see noteUnpublishedEnd
	overdueStatus   postgres.LSN // see noteUnpublishedEnd
	failsafeLSN     postgres.LSN // the leader's position in the last failsafe request that it accepted
	failsafeAgent   *agent       // the agent that accepted it
	wasOpenedAlone  bool         // see mayBeClosedForConsumers
	nameCheckState
	config        []byte         // the dynamic configuration that its last agent has saved
	isRemoved     bool           // removed permanently
	replicateFrom string         // the node to stream from; empty for the leader
	tags          map[string]any // of the user's own
	site          string         // where the host is; may be empty
	isSiteHidden  bool           // its file has no site

	election       election
	namedUntil     time.Time     // a failover by an operator lets it lose rows until then
	cloneEndedAt   time.Time     // the end of its last clone
	taggedUntil    time.Time     // when its settings last changed while it was tagged nofailover
	checkedPID     int           // the last postmaster whose rows were checked
	refusesAgent   bool          // its server refuses the logins of its agent
	diskHangsUntil time.Time     // the end of the last hang of its disk
	throttledUntil time.Time     // until then, its agent's timers fire late
	slowReadsUntil time.Time     // until then, its agent's reads of the data directory time out
	slowWorkEndsAt time.Time     // see slowWorkUntil
	snapshot       *pgmodel.Copy // of its disk; nil if none
	addressHeir    *node         // who answers at its address while it is down; nil if nobody
	startedAlone   bool          // its agent knew no other member when it last started the server
	exitProblem    string        // why its last agent ended by itself; empty if it did not
	guardKilledAt  time.Time     // when its guard last killed the server
	inCycleSince   time.Time     // see checkNoCycle
	excusedSince   time.Time     // see excusesCycle
	shutdown       shutdownRecord
}

// killHost ends everything on the node.
func (n *node) killHost() {
	n.killAgent()
	for _, g := range n.guards {
		g.dead = true
	}
	n.frozen, n.afterThaw = false, nil
	n.watchdog.turnOff()
	if n.server.PID() != 0 {
		n.w.logf("%s host killed", n.name)
	}
	n.server.PowerOff()
}
