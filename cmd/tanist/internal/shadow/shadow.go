package shadow

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// Reader is the part of a dcs.Backend that reads.
type Reader interface {
	Read(ctx context.Context, prefix string) (dcs.Snapshot, error)
	Watch(ctx context.Context, prefix string) (<-chan dcs.Hint, error)
}

// Asker is the part of ha.Peers that asks with GET.
type Asker interface {
	Poll(ctx context.Context, members []dcs.Member) []ha.PeerAnswer
	Await(ctx context.Context, m dcs.Member, lsn postgres.LSN) (ha.PeerAnswer, error)
}

// Looker looks at the server. Server is one.
type Looker interface {
	Observe(ctx context.Context) postgres.Observation
	Lineage(ctx context.Context, of postgres.Upstream) (*postgres.Lineage, error)
}

// Config configures a shadow.
type Config struct {
	Name, Scope, Namespace string // those of the agent
	ConnURL, APIURL        string // those of the agent
	Release                string
	Store                  Reader
	Members                Asker
	Server                 Looker
	Clock                  ha.Clock
	Parse                  ha.Parse
	Recorder               ha.Recorder // nil: none
	Logger                 *slog.Logger
}

// Run follows the agent until ctx ends.
func Run(ctx context.Context, c Config) error {
	var over atomic.Bool // what is decided at the end concerns the shadow alone
	log := slog.New(&handler{Handler: c.Logger.Handler(), over: &over})
	t := &teller{log: log, told: map[string]time.Time{}}
	watching, stop := context.WithCancel(ctx)
	var watch sync.WaitGroup
	defer watch.Wait()
	defer stop()
	mirror := newStore(c, t)
	watch.Go(func() { mirror.watch(watching) })
	id := rand.Text()
	node, err := ha.NewNode(ha.Config{
		Name: c.Name, Scope: c.Scope, ConnURL: c.ConnURL, APIURL: c.APIURL, Release: c.Release, StartID: id, Clock: c.Clock, Parse: c.Parse,
		Store: mirror, Postgres: &server{c.Server, t}, Peers: peers{c.Members, c.Name, id}, Fence: ha.Unfenced{}, Watchdog: watchdog{},
		Recorder: c.Recorder, Logger: log, ShutdownTimeout: time.Millisecond,
	})
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { over.Store(true) })()
	if err := node.Run(ctx); ctx.Err() == nil {
		return cmp.Or(err, errors.New("the rules would end the agent"))
	}
	return nil
}

// handler marks each line as a shadow's.
type handler struct {
	slog.Handler
	over *atomic.Bool
}

// Handle implements slog.Handler.
func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	if h.over.Load() {
		return nil
	}
	r.Message = "shadow: " + r.Message
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &handler{h.Handler.WithAttrs(attrs), h.over}
}

// WithGroup implements slog.Handler.
func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{h.Handler.WithGroup(name), h.over}
}

// teller writes what would be done, each thing once a minute at most: a shadow's wish is repeated
// until the agent has done it.
type teller struct {
	log  *slog.Logger
	mu   sync.Mutex
	told map[string]time.Time
}

const tellAgain = time.Minute

func (t *teller) would(do string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	level := slog.LevelInfo
	if time.Since(t.told[do]) < tellAgain {
		level = slog.LevelDebug
	} else {
		t.told[do] = time.Now()
	}
	t.log.Log(context.Background(), level, "would "+do, "event", "would")
}

// peers asks the other members. What answers under our own name is the agent, and no stranger.
type peers struct {
	Asker
	name, startID string
}

// Poll implements ha.Peers.
func (p peers) Poll(ctx context.Context, members []dcs.Member) []ha.PeerAnswer {
	answers := p.Asker.Poll(ctx, members)
	for i := range answers {
		if members[i].Name == p.name {
			answers[i].StartID = p.startID
		}
	}
	return answers
}

// Failsafe implements ha.Peers. A member that accepts a leader gives a promise, so nobody is asked.
func (p peers) Failsafe(_ context.Context, members map[string]string, _ ha.FailsafeAsk) (answers []ha.FailsafeAnswer) {
	for name := range members {
		answers = append(answers, ha.FailsafeAnswer{Name: name, Problem: "a shadow does not ask"})
	}
	return answers
}

// watchdog is one that always does what it is told: it is the agent's business.
type watchdog struct{}

func (watchdog) Check(context.Context) error { return nil }

func (watchdog) Arm(_ context.Context, o ha.WatchdogOrder) (ha.WatchdogState, error) {
	return ha.WatchdogState{Running: true, Timeout: o.Timeout}, nil
}

func (watchdog) Disarm(context.Context) (ha.WatchdogState, error) { return ha.WatchdogState{}, nil }

func (watchdog) Describe() string { return "the agent's watchdog" }
