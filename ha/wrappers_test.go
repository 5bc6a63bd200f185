package ha_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/postgres"
)

// ableServer has optional methods, and records which of them were called.
type ableServer struct {
	ha.Postgres
	called sync.Map // the name of a method, and its argument
}

func (s *ableServer) GuardedBy(fence any) { s.called.Store("GuardedBy", fence) }

func (s *ableServer) RememberMembers([]postgres.Upstream, []string) {
	s.called.Store("RememberMembers", nil)
}

func (s *ableServer) KeepSlots(context.Context, postgres.SlotOrder) error {
	s.called.Store("KeepSlots", nil)
	return nil
}

func (s *ableServer) Reconfigure(ctx context.Context, settings postgres.Settings) (bool, error) {
	s.called.Store("Reconfigure", nil)
	return false, s.Configure(ctx, settings)
}

// launchingFence can hold a server from its first moment on.
type launchingFence struct{ ha.Unfenced }

func (launchingFence) Command([]string) (string, []string) { return "", nil }
func (launchingFence) Attach(context.Context, int) error   { return nil }

// The wrappers that embedders write.
type (
	openServer    struct{ ha.Postgres }
	openStore     struct{ ha.Store }
	openFence     struct{ ha.Fence }
	opaqueServer  struct{ ha.Postgres }
	opaqueStore   struct{ ha.Store }
	opaqueFence   struct{ ha.Fence }
	closedServer  struct{ ha.Postgres }
	guardedServer struct{ ha.Postgres }
)

func (w openServer) Unwrap() ha.Postgres { return w.Postgres }
func (w openStore) Unwrap() ha.Store     { return w.Store }
func (w openFence) Unwrap() ha.Fence     { return w.Fence }
func (closedServer) Unwrap() ha.Postgres { return nil }
func (guardedServer) GuardedBy(any)      {}

func TestWrappersWithUnwrapLoseNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers := map[string]*ableServer{}
		c, err := nodetest.StartCluster(t.Context(), nodetest.Options{
			Config: `{"synchronous_mode":true}`,
			Adjust: func(cfg *ha.Config) {
				servers[cfg.Name] = &ableServer{Postgres: cfg.Postgres}
				cfg.Postgres = openServer{&openServer{servers[cfg.Name]}}
				cfg.Store, cfg.Fence = openStore{cfg.Store}, openFence{launchingFence{}}
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		time.Sleep(time.Minute) // of the bubble's clock

		for _, method := range []string{"RememberMembers", "KeepSlots", "Reconfigure"} {
			if _, ok := servers["a"].called.Load(method); !ok {
				t.Errorf("%s was not called", method)
			}
		}
		if fence, _ := servers["a"].called.Load("GuardedBy"); fence != (launchingFence{}) {
			t.Errorf("the server got the fence %T, which cannot launch it", fence)
		}
		s := c.Node("a").Status()
		if s.Cluster.Sync == nil {
			t.Error("/sync was not written")
		}
		if slices.ContainsFunc(s.Notices, isAboutAWrapper) {
			t.Errorf("notices: %q", s.Notices)
		}
	})
}

func TestWrapperAroundUnfencedIsNoFence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := nodetest.StartCluster(t.Context(), nodetest.Options{
			Adjust: func(cfg *ha.Config) { cfg.Fence = openFence{ha.Unfenced{}} },
		})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		time.Sleep(time.Minute) // of the bubble's clock
		if m := c.Node("a").Status().Cluster.Members[0]; !m.Data.TanistUnfenced {
			t.Errorf("%s tells the others that it has a guard", m.Name)
		}
	})
}

func isAboutAWrapper(line string) bool { return strings.Contains(line, "hides methods") }

func TestWrappersWithoutUnwrapAreReported(t *testing.T) {
	const all = "GuardedBy, RememberMembers, KeepSlots, Reconfigure (hint: give it the method Unwrap() ha.Postgres"
	able := &ableServer{Postgres: &fakeServer{}}
	type inAField struct {
		*fakeServer
		inner ha.Postgres
	}
	for name, tc := range map[string]struct {
		server ha.Postgres
		store  ha.Store
		fence  ha.Fence
		want   string // empty if nothing is to be reported
	}{
		"no wrapper":          {server: able},
		"nothing to hide":     {server: opaqueServer{&fakeServer{}}},
		"on purpose":          {server: closedServer{able}},
		"embedded":            {server: opaqueServer{able}, want: all},
		"twice, by pointer":   {server: &opaqueServer{&opaqueServer{able}}, want: all},
		"in a private field":  {server: inAField{&fakeServer{}, able}, want: all},
		"inside an open one":  {server: openServer{opaqueServer{able}}, want: "ha_test.opaqueServer hides"},
		"forwards one method": {server: guardedServer{able}, want: "without them: RememberMembers, KeepSlots"},
		"store":               {store: opaqueStore{&syncStore{}}, want: "without them: PutSync (hint"},
		"fence":               {fence: opaqueFence{launchingFence{}}, want: "without them: Attach, Command (hint"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := minimalConfig(&syncStore{}, ha.Always(ha.DefaultSettings()))
			switch {
			case tc.server != nil:
				cfg.Postgres = tc.server
			case tc.store != nil:
				cfg.Store = tc.store
			default:
				cfg.Fence = tc.fence
			}
			log := &logBuffer{}
			cfg.Logger = logqueue.Wrap(slog.New(slog.NewTextHandler(log, nil)))
			node, err := ha.NewNode(cfg)
			if err != nil {
				t.Fatal(err)
			}
			logqueue.Flush(cfg.Logger)
			for where, lines := range map[string][]string{"log": log.lines, "notices": node.Explain().Notices} {
				got := strings.Join(lines, "\n")
				if isAboutAWrapper(got) != (tc.want != "") || !strings.Contains(got, tc.want) {
					t.Errorf("%s: %q, want %q", where, got, tc.want)
				}
			}
		})
	}
}

// syncStore has an optional method. It must not be called.
type syncStore struct {
	ha.Store
	ha.SyncStore
}

// A type assertion on a port would not see through a wrapper, and an optional interface that is
// missing in wrappers.go would be hidden without a warning.
func TestOptionalMethodsAreLookedUpThroughWrappers(t *testing.T) {
	assertion := regexp.MustCompile(`\.(Clock|Store|Postgres|Peers|Fence|Watchdog|Hooks)\.\(.*`)
	lookup := regexp.MustCompile(`wrapper\.As(\[\w+\])`)
	sources := map[string]string{}
	for _, pattern := range []string{"*.go", "../rest/*.go"} {
		files, _ := filepath.Glob(pattern) // the patterns are valid
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(file, "_test.go") {
				sources[file] = string(text)
			}
		}
	}
	for file, text := range sources {
		for _, found := range assertion.FindAllString(text, -1) {
			t.Errorf("%s: use wrapper.As in place of %s", file, found)
		}
		for _, found := range lookup.FindAllStringSubmatch(text, -1) {
			isInterface := found[1] != "[Unfenced]"
			if isInterface && !strings.Contains(sources["wrappers.go"], "reflect.TypeFor"+found[1]) {
				t.Errorf("%s: add %s to optionalInterfaces", file, found[1])
			}
		}
	}
}
