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

// Poller is the part of ha.Peers that sends only GET requests.
type Poller interface {
	Poll(ctx context.Context, members []dcs.Member) []ha.PeerAnswer
	Await(ctx context.Context, m dcs.Member, lsn postgres.LSN) (ha.PeerAnswer, error)
}

// Observer observes the server. Server implements it.
type Observer interface {
	Observe(ctx context.Context) postgres.Observation
	Lineage(ctx context.Context, of postgres.Upstream) (*postgres.Lineage, error)
}

// Config configures a shadow.
type Config struct {
	Name, Scope, Namespace string // those of the agent
	ConnURL, APIURL        string // those of the agent
	Release                string
	Store                  Reader
	Members                Poller
	Server                 Observer
	Clock                  ha.Clock
	Parse                  ha.Parse
	Recorder               ha.Recorder // may be nil
	Logger                 *slog.Logger
}

// Run follows the agent until ctx ends.
func Run(ctx context.Context, c Config) error {
	var muted atomic.Bool // mutes the log: decisions at shutdown concern only the shadow
	log := slog.New(&prefixHandler{Handler: c.Logger.Handler(), muted: &muted})
	t := &actionLog{log: log, lastLogged: map[string]time.Time{}}
	watching, stop := context.WithCancel(ctx)
	var watch sync.WaitGroup
	defer watch.Wait()
	defer stop()
	mirror := newStore(c, t)
	watch.Go(func() { mirror.watch(watching) })
	id := rand.Text()
	node, err := ha.NewNode(ha.Config{
		Name:            c.Name,
		Scope:           c.Scope,
		ConnURL:         c.ConnURL,
		APIURL:          c.APIURL,
		Release:         c.Release,
		StartID:         id,
		Clock:           c.Clock,
		Parse:           c.Parse,
		Store:           mirror,
		Postgres:        &server{c.Server, t},
		Peers:           peers{c.Members, c.Name, id},
		Fence:           noopFence{},
		Watchdog:        noopWatchdog{},
		Recorder:        c.Recorder,
		Logger:          log,
		ShutdownTimeout: time.Millisecond,
	})
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { muted.Store(true) })()
	if err := node.Run(ctx); ctx.Err() == nil {
		return cmp.Or(err, errors.New("the rules would stop the agent"))
	}
	return nil
}

// prefixHandler marks each line as a shadow's.
type prefixHandler struct {
	slog.Handler
	muted *atomic.Bool
}

// Handle implements slog.Handler.
func (h *prefixHandler) Handle(ctx context.Context, r slog.Record) error {
	if h.muted.Load() {
		return nil
	}
	r.Message = "shadow: " + r.Message
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h *prefixHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &prefixHandler{h.Handler.WithAttrs(attrs), h.muted}
}

// WithGroup implements slog.Handler.
func (h *prefixHandler) WithGroup(name string) slog.Handler {
	return &prefixHandler{h.Handler.WithGroup(name), h.muted}
}

// actionLog logs what would be done. Each action is logged above debug level at most once a minute,
// because the rules repeat it until the agent has done it.
type actionLog struct {
	log        *slog.Logger
	mu         sync.Mutex
	lastLogged map[string]time.Time
}

const repeatInterval = time.Minute

func (t *actionLog) logWould(do string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	level := slog.LevelInfo
	if time.Since(t.lastLogged[do]) < repeatInterval {
		level = slog.LevelDebug
	} else {
		t.lastLogged[do] = time.Now()
	}
	t.log.Log(context.Background(), level, "would "+do, "event", "would")
}

// peers polls the other members. A response under our own name comes from the agent, so it must not
// look like a second node with that name.
type peers struct {
	Poller
	name, startID string
}

// Poll implements ha.Peers.
func (p peers) Poll(ctx context.Context, members []dcs.Member) []ha.PeerAnswer {
	answers := p.Poller.Poll(ctx, members)
	for i := range answers {
		if members[i].Name == p.name {
			answers[i].StartID = p.startID
		}
	}
	return answers
}

// Failsafe implements ha.Peers. It sends no request, because a member that accepts one makes a
// promise to the leader.
func (p peers) Failsafe(_ context.Context, members map[string]string, _ ha.FailsafeAsk) (answers []ha.FailsafeAnswer) {
	for name := range members {
		answers = append(answers, ha.FailsafeAnswer{Name: name, Problem: "a shadow does not ask"})
	}
	return answers
}

// noopFence accepts every order, so that a shadow decides as an agent with a guard does.
type noopFence struct{ ha.Unfenced }

func (noopFence) Describe() string { return "the agent's guard" }

// noopWatchdog accepts every order. The real watchdog belongs to the agent.
type noopWatchdog struct{}

func (noopWatchdog) Check(context.Context) error { return nil }

func (noopWatchdog) Arm(_ context.Context, o ha.WatchdogOrder) (ha.WatchdogState, error) {
	return ha.WatchdogState{Running: true, Timeout: o.Timeout}, nil
}

func (noopWatchdog) Disarm(context.Context) (ha.WatchdogState, error) { return ha.WatchdogState{}, nil }

func (noopWatchdog) Describe() string { return "the agent's watchdog" }
