package operate_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/operate"
)

// The scripts of tanistctl test each operation against scripted members. These tests use real nodes
// and REST APIs, and check what only a program sees: results, kinds of errors, and contexts.

func start(t *testing.T) (*nodetest.Cluster, *operate.Fleet) {
	t.Helper()
	nodes, err := nodetest.StartCluster(t.Context(), nodetest.Options{REST: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { must(t, nodes.Close()) })
	return nodes, operate.New(nodes.Backend(), operate.Options{})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func overviewOf(t *testing.T, c *operate.Cluster) operate.Overview {
	t.Helper()
	o, err := c.Overview(t.Context())
	must(t, err)
	return o
}

func TestRollingRestartKeepsRowsAndEndsWithTheLeader(t *testing.T) {
	t.Parallel()
	nodes, fleet := start(t)
	c := fleet.Cluster("main")
	must(t, nodes.Host("a").Write(1))
	var done []string
	must(t, c.Restart(t.Context(), operate.RestartOptions{Rolling: true, Progress: func(p operate.Progress) {
		if p.Kind == operate.Done {
			done = append(done, p.Member)
		}
	}}))
	if !slices.Equal(done, []string{"b", "c", "a"}) {
		t.Errorf("restarted %q", done)
	}
	o := overviewOf(t, c)
	if o.Leader == "a" || o.Leader == "" || len(o.Members) != 3 || o.Members[0].Role != operate.Replica {
		t.Fatalf("afterwards: %+v", o)
	}
	must(t, nodes.Host(o.Leader).Write(2))
	if rows := nodes.Host(o.Leader).Rows(); !slices.Equal(rows, []int{1, 2}) {
		t.Errorf("rows: %v", rows)
	}
}

func TestRefusalsHaveKindsAndChangeNothing(t *testing.T) {
	t.Parallel()
	_, fleet := start(t)
	c, ctx := fleet.Cluster("main"), t.Context()
	before, err := c.Keys(ctx)
	must(t, err)
	type restart = operate.RestartOptions
	type handover = operate.HandoverOptions
	type edit = operate.EditConfigOptions
	later := time.Now().Add(time.Hour)
	for name, tc := range map[string]struct {
		err  error
		want operate.RefusalKind
	}{
		"no such cluster":      {fleet.Cluster("mian").Restart(ctx, restart{}), operate.UnknownCluster},
		"no such member":       {c.Restart(ctx, restart{Members: []string{"b", "x"}}), operate.UnknownMember},
		"rolling, later":       {c.Restart(ctx, restart{Rolling: true, At: later}), operate.InvalidOptions},
		"no release":           {c.Restart(ctx, restart{Below: "17"}), operate.InvalidOptions},
		"another leader":       {c.Switchover(ctx, handover{Leader: "b"}), operate.WrongState},
		"to the leader":        {c.Switchover(ctx, handover{Candidate: "a"}), operate.AlreadyDone},
		"failover to anybody":  {c.Failover(ctx, handover{}), operate.InvalidOptions},
		"failover, later":      {c.Failover(ctx, handover{Candidate: "b", At: later}), operate.InvalidOptions},
		"reinit of nobody":     {c.Reinit(ctx, operate.ReinitOptions{}), operate.InvalidOptions},
		"reinit of the leader": {c.Reinit(ctx, operate.ReinitOptions{Members: []string{"b", "a"}}), operate.Unsafe},
		"removal while led":    {c.Remove(ctx, operate.RemoveOptions{}), operate.WrongState},
		"an unusable value":    {c.EditConfig(ctx, edit{Patch: []byte(`{"ttl":"soon"}`)}), operate.InvalidOptions},
		"no JSON":              {c.EditConfig(ctx, edit{Replace: []byte(`ttl: 20`)}), operate.InvalidOptions},
		"an old version": {
			c.EditConfig(ctx, edit{Patch: []byte(`{"ttl":40}`), Version: before.Config.Version + 1}), operate.Conflict,
		},
	} {
		if no, ok := errors.AsType[*operate.Refusal](tc.err); !ok || no.Kind != tc.want {
			t.Errorf("%s: %#v, want a refusal of the kind %s", name, tc.err, tc.want)
		}
	}
	after, err := c.Keys(ctx)
	must(t, err)
	if after.LeaderName() != "a" || after.Config.Version != before.Config.Version {
		t.Errorf("the cluster has changed: %s leads, with %s", after.LeaderName(), after.Config.Raw)
	}
}

func TestChecksAreRepeatedAfterConfirm(t *testing.T) {
	t.Parallel()
	_, fleet := start(t)
	c, ctx := fleet.Cluster("main"), t.Context()
	declined := errors.New("declined")
	err := c.Switchover(ctx, operate.HandoverOptions{Confirm: func() error { return declined }})
	if leader := overviewOf(t, c).Leader; !errors.Is(err, declined) || leader != "a" {
		t.Fatalf("declined: %v, and %s leads", err, leader)
	}
	err = c.Switchover(ctx, operate.HandoverOptions{Confirm: func() error {
		return c.Switchover(ctx, operate.HandoverOptions{Candidate: "c"})
	}})
	if no, ok := errors.AsType[*operate.Refusal](err); !ok || no.Kind != operate.WrongState {
		t.Errorf("after another switchover: %v", err)
	}
	if leader := overviewOf(t, c).Leader; leader != "c" {
		t.Errorf("%s leads", leader)
	}
}

func TestEditConfigMergesAPatch(t *testing.T) {
	t.Parallel()
	_, fleet := start(t)
	c := fleet.Cluster("main")
	var kinds []operate.ProgressKind
	for range 2 {
		must(t, c.EditConfig(t.Context(), operate.EditConfigOptions{
			Patch:    []byte(`{"synchronous_mode":true}`),
			Progress: func(p operate.Progress) { kinds = append(kinds, p.Kind) },
		}))
	}
	if !slices.Equal(kinds, []operate.ProgressKind{operate.Done, operate.Skipped}) || !overviewOf(t, c).Synchronous {
		t.Errorf("reports %q, and then %+v", kinds, overviewOf(t, c))
	}
}

func TestStoppedRestartNamesTheRest(t *testing.T) {
	t.Parallel()
	nodes, fleet := start(t)
	c := fleet.Cluster("main")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := c.Restart(ctx, operate.RestartOptions{Rolling: true, Progress: func(p operate.Progress) {
		if p.Kind == operate.Done {
			cancel()
		}
	}})
	if !errors.Is(err, context.Canceled) || err.Error() != "context canceled; not tried: a, c" {
		t.Errorf("cancelled after b: %v", err)
	}

	must(t, nodes.PowerOff("c"))
	err = c.Restart(t.Context(), operate.RestartOptions{Members: []string{"a", "c"}, Rolling: true})
	e, ok := errors.AsType[*operate.MembersError](err)
	if !ok || len(e.Failed) != 1 || e.Failed["c"] == nil || !slices.Equal(e.NotTried, []string{"a"}) {
		t.Errorf("without c: %v", err)
	}
	if leader := overviewOf(t, c).Leader; leader != "a" {
		t.Errorf("%s leads", leader)
	}
}

func TestRestartRespectsMaintenance(t *testing.T) {
	t.Parallel()
	_, fleet := start(t)
	c, ctx := fleet.Cluster("main"), t.Context()
	err := c.Restart(ctx, operate.RestartOptions{Rolling: true, BeforeMember: func(name string) error {
		if name == "c" {
			return c.Pause(ctx, operate.PauseOptions{})
		}
		return nil
	}})
	_, isRefusal := errors.AsType[*operate.Refusal](err)
	if e, ok := errors.AsType[*operate.MembersError](err); !ok || isRefusal ||
		!slices.Equal(e.NotTried, []string{"a", "c"}) {
		t.Errorf("paused after b: %v", err)
	}
	for _, rolling := range []bool{false, true} {
		err = c.Restart(ctx, operate.RestartOptions{Rolling: rolling})
		if no, ok := errors.AsType[*operate.Refusal](err); !ok || no.Kind != operate.WrongState {
			t.Errorf("while paused, rolling %t: %v", rolling, err)
		}
	}
	enough := errors.New("enough")
	stop := func(string) error { return enough }
	err = c.Restart(ctx, operate.RestartOptions{InMaintenance: true, BeforeMember: stop})
	if !errors.Is(err, enough) || !strings.HasSuffix(err.Error(), "not tried: a, b, c") {
		t.Errorf("stopped before the first member: %v", err)
	}
}

func TestPlanRestartAgreesWithRestart(t *testing.T) {
	t.Parallel()
	_, fleet := start(t)
	c, ctx := fleet.Cluster("main"), t.Context()
	check := func(o operate.RestartOptions, want operate.RestartPlan) {
		t.Helper()
		if plan, err := c.PlanRestart(ctx, o); err != nil || !reflect.DeepEqual(plan, want) {
			t.Errorf("%+v: the plan is %+v, %v", o, plan, err)
		}
	}
	rolling := operate.RestartOptions{Rolling: true}
	check(rolling, operate.RestartPlan{Order: []string{"b", "c", "a"}, HandsOver: true})
	check(operate.RestartOptions{}, operate.RestartPlan{Order: []string{"a", "b", "c"}, StopsWrites: true})
	check(operate.RestartOptions{Pending: true}, operate.RestartPlan{})

	for _, name := range []string{"b", "c"} {
		must(t, c.PauseMember(ctx, operate.PauseMemberOptions{Member: name}))
	}
	_, planned := c.PlanRestart(ctx, rolling)
	for _, err := range []error{planned, c.Restart(ctx, rolling)} {
		if no, ok := errors.AsType[*operate.Refusal](err); !ok || no.Kind != operate.NoCandidate {
			t.Errorf("without a successor: %v", err)
		}
	}
}

func TestChangeOfLeaderWarnsOfAScheduledSwitchover(t *testing.T) {
	t.Parallel()
	_, fleet := start(t)
	c, ctx := fleet.Cluster("main"), t.Context()
	warnings := 0
	count := func(p operate.Progress) {
		if p.Kind == operate.Warning && strings.Contains(p.Message, "cancels the switchover") {
			warnings++
		}
	}
	check := func(what string, want int, err error) {
		t.Helper()
		if must(t, err); warnings != want {
			t.Errorf("%s: %d warnings, want %d", what, warnings, want)
		}
		warnings = 0
	}
	tomorrow := time.Now().Add(24 * time.Hour)
	check("the schedule", 0, c.Switchover(ctx, operate.HandoverOptions{At: tomorrow, Progress: count}))
	_, err := c.PlanRestart(ctx, operate.RestartOptions{Progress: count})
	check("a restart in place", 0, err)
	_, err = c.PlanRestart(ctx, operate.RestartOptions{Rolling: true, Progress: count})
	check("a rolling restart", 1, err)
	check("a switchover", 1, c.Switchover(ctx, operate.HandoverOptions{Progress: count}))
	if at := overviewOf(t, c).SwitchoverAt; !at.IsZero() {
		t.Errorf("the switchover is still scheduled for %v", at)
	}
}

func TestRestartWithoutLeaderInMaintenanceNamesTheNextStep(t *testing.T) {
	t.Parallel()
	nodes, fleet := start(t)
	c, ctx := fleet.Cluster("main"), t.Context()
	must(t, c.EditConfig(ctx, operate.EditConfigOptions{Patch: []byte(`{"loop_wait": 1}`)}))
	must(t, c.Pause(ctx, operate.PauseOptions{}))
	hasWarned := false
	o := operate.RestartOptions{Members: []string{"a"}, InMaintenance: true, Progress: func(p operate.Progress) {
		hasWarned = hasWarned || p.Kind == operate.Warning && strings.Contains(p.Message, "tanistctl resume")
	}}
	if must(t, c.Restart(ctx, o)); hasWarned {
		t.Error("a warning, although there is a leader")
	}
	nodes.Host("a").PowerOff() // only the server ends
	nodes.Host("a").PowerOn()
	for change, err := range fleet.Watch(ctx) {
		if must(t, err); change.New.Leader == "" {
			break
		}
	}
	if must(t, c.Restart(ctx, o)); !hasWarned {
		t.Error("no warning")
	}
}

func TestWrongLoginIsAMembersRefusal(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer api.Close()
	store := memory.New(memory.Options{}).Backend()
	defer store.Close()
	key := dcs.Write{Key: dcs.Prefix("", "main") + "members/a", Value: fmt.Appendf(nil, `{"api_url":%q}`, api.URL)}
	_, err := store.Apply(t.Context(), dcs.Txn{Do: []dcs.Write{key}})
	must(t, err)
	err = operate.New(store, operate.Options{}).Cluster("main").Restart(t.Context(), operate.RestartOptions{})
	e, ok := errors.AsType[*operate.MembersError](err)
	if !ok {
		t.Fatal(err)
	}
	if no, ok := errors.AsType[*operate.Refusal](e.Failed["a"]); !ok || no.Kind != operate.Unauthorized ||
		!strings.Contains(operate.Hint(err), "credentials") {
		t.Errorf("%v; hint: %s", err, operate.Hint(err))
	}
}
