package ha

import (
	"context"
	"fmt"
	"reflect"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/wrapper"
)

// optionalInterfaces lists, by port, all that is looked up with wrapper.As.
var optionalInterfaces = map[string][]reflect.Type{
	"Clock": {reflect.TypeFor[WallClock]()},
	"Store": {
		reflect.TypeFor[Identified](), reflect.TypeFor[EventStore](), reflect.TypeFor[SyncStore](),
		reflect.TypeFor[leaderExpirer](),
	},
	"Postgres": {
		reflect.TypeFor[Identified](), reflect.TypeFor[Guardable](), reflect.TypeFor[memberRecorder](),
		reflect.TypeFor[SlotKeeper](), reflect.TypeFor[Reconfigurer](), reflect.TypeFor[CacheLister](),
		reflect.TypeFor[walServer](),
	},
	"Peers": {
		reflect.TypeFor[Prompter](), reflect.TypeFor[Warmer](), reflect.TypeFor[explainer](),
		reflect.TypeFor[walPeers](),
	},
	"Fence":    {reflect.TypeFor[launcher](), reflect.TypeFor[firingCounter](), reflect.TypeFor[prioritized]()},
	"Watchdog": {reflect.TypeFor[runningReporter]()},
	"Hooks":    {reflect.TypeFor[startWaiter]()},
}

// The optional interfaces that have no exported name.
type (
	firingCounter   interface{ FiredEarlier() uint64 }
	prioritized     interface{ PriorityError() error }
	startWaiter     interface{ WaitStarted(context.Context) }
	runningReporter interface{ IsRunning() bool }
	leaderExpirer   interface {
		ExpireLeader(ctx context.Context, r dcs.Expire) error
	}
	// launcher is a Fence that can hold a server from its first moment on: instance.Launcher.
	launcher interface {
		Command(argv []string) (path string, args []string)
		Attach(ctx context.Context, pid int) error
	}
	// explainer is what package rest asks of Peers.
	explainer interface {
		Explain(ctx context.Context, apiURL string) (Explanation, error)
	}
)

// wrapperNotices name the optional methods that the node cannot call because of a wrapper.
//
// The node does not go around such a wrapper by itself: it would skip an override of Configure,
// EnsureSlots or Poll that the program relies on.
func (c *Config) wrapperNotices() (notices []string) {
	notices = appendHidden(notices, c.Clock)
	notices = appendHidden(notices, c.Store)
	notices = appendHidden(notices, c.Postgres)
	notices = appendHidden(notices, c.Peers)
	notices = appendHidden(notices, c.Fence)
	notices = appendHidden(notices, c.Watchdog)
	return appendHidden(notices, c.Hooks)
}

func appendHidden[P any](notices []string, port P) []string {
	name := reflect.TypeFor[P]().Name()
	outer, methods := wrapper.Hidden(port, optionalInterfaces[name]...)
	if len(methods) == 0 {
		return notices
	}
	return append(notices, fmt.Sprintf(
		"%v hides methods of the ha.%s that it wraps, so the node works without them: %s "+
			"(hint: give it the method Unwrap() ha.%[2]s, which returns the wrapped port)",
		outer, name, strings.Join(methods, ", ")))
}

// isWatchdogRunning reports whether an agent that started now would see that the watchdog runs.
func (c *Config) isWatchdogRunning() bool {
	w, ok := wrapper.As[runningReporter](c.Watchdog)
	return ok && w.IsRunning()
}

// passFence gives the server the fence, or the wrapped fence if only that one can launch servers.
func (c *Config) passFence() {
	server, ok := wrapper.As[Guardable](c.Postgres)
	if !ok {
		return
	}
	if l, ok := wrapper.As[launcher](c.Fence); ok {
		server.GuardedBy(l)
	} else {
		server.GuardedBy(c.Fence)
	}
}
