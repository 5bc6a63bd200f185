//go:build linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/kubetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// kubeTTL leaves an agent on a busy machine the time to start.
const kubeTTL = 12 * time.Second

func kubeSettings(failsafe bool) map[string]any {
	seconds := int(kubeTTL.Seconds())
	return map[string]any{
		"ttl": seconds, "loop_wait": 1, "retry_timeout": 3, "failsafe_mode": failsafe,
		"tanist": map[string]any{"minimum_ttl": seconds},
	}
}

// TestKubernetes plays a cluster's life: on Endpoints, and with TIER=all on ConfigMaps too.
//
//evidence:kubernetes kubernetes-endpoints/the_same_pod_takes_over
//evidence:kubernetes kubernetes-endpoints/a_replaced_pod_waits
//evidence:kubernetes kubernetes-endpoints/the_leader_dies
//evidence:kubernetes kubernetes-endpoints/layout
//evidence:kubernetes kubernetes-endpoints/tanistctl
//evidence:kubernetes kubernetes-endpoints/remove
func TestKubernetes(t *testing.T) {
	eachKubernetesKind(t, testcluster.EndpointsStore, func(t *testing.T, kind testcluster.Kind) {
		c := startKubeCluster(t, testcluster.Options{Kind: kind, Dynamic: kubeSettings(false)})
		c.step(t, "layout", func(c *kubeCluster) { c.awaitLayout(c.awaitHealthy()) })
		c.step(t, "tanistctl", func(c *kubeCluster) { c.checkTool(c.Programs.Tanistctl(), "5MB") })
		c.step(t, "the same pod takes over", samePodTakesOver)
		c.step(t, "a replaced pod waits", replacedPodWaits)
		c.step(t, "the leader dies", leaderOfPodsDies)
		c.step(t, "remove", func(c *kubeCluster) { c.checkRemove(c.Programs.Tanistctl()) })
	})
}

func eachKubernetesKind(t *testing.T, quick testcluster.Kind, f func(*testing.T, testcluster.Kind)) {
	kubetest.Require(t)
	t.Parallel()
	for _, kind := range testcluster.KubernetesKinds {
		t.Run(string(kind), func(t *testing.T) {
			if kind != quick {
				tier.NeedAll(t)
			}
			f(t, kind)
		})
	}
}

const takeoverLine = "taking over the leader key of the previous agent process"

func samePodTakesOver(c *kubeCluster) {
	leader := c.awaitHealthy()
	pid, _ := leader.Postmaster()
	c.mustDo(leader.KillAgent)
	c.must(leader.Start())
	c.mustDo(func(ctx context.Context) error { return leader.WaitLog(ctx, takeoverLine) })
	c.checkStillLeads(leader, pid)
	c.awaitLayout(leader)
}

func (c *kubeCluster) checkStillLeads(leader *testcluster.Node, postmaster int) {
	c.t.Helper()
	now := c.awaitHealthy()
	if pid, _ := now.Postmaster(); now != leader || pid != postmaster {
		c.t.Fatalf("%s led with the postmaster %d; now %s does, with %d", leader.Name, postmaster, now.Name, pid)
	}
}

// replacedPodWaits gives the replacement all that an earlier run has: name, addresses and data.
func replacedPodWaits(c *kubeCluster) {
	old := c.awaitHealthy()
	c.mustDo(old.KillHost)
	gate, err := c.ns.Meta(c.t.Context(), c.ns.Objects, c.Kubernetes.Objects()[0])
	c.must(err)
	renewed, err := time.Parse(time.RFC3339, gate.Annotations["renewTime"])
	c.must(err)
	c.mustDo(func(ctx context.Context) error { return c.Kubernetes.ReplacePod(ctx, old) })
	before := len(old.Log())
	c.must(old.Start())
	leader := c.awaitNewLeader(nil)
	// The record is renewed before the annotation, by less than retry_timeout.
	waited := time.Since(renewed).Round(time.Millisecond)
	c.t.Logf("%s leads %v after the last renewal of the deleted pod", leader.Name, waited)
	if waited < kubeTTL-3*time.Second || strings.Contains(old.Log()[before:], takeoverLine) {
		c.t.Fatal("the leader key of the deleted pod was not left to expire")
	}
	c.awaitLayout(c.awaitHealthy())
}

func leaderOfPodsDies(c *kubeCluster) {
	old := c.awaitHealthy()
	c.mustDo(old.KillHost)
	leader := c.awaitNewLeader(old)
	c.awaitOnlyPrimaryLabel(leader)
	c.awaitLayout(leader)
	c.must(old.Start())
	c.awaitLayout(c.awaitHealthy())
}

// apiOutage is a way in which the API server fails, and the words that a finding must have for it.
type apiOutage struct {
	name, words string
	begin, end  func(context.Context) error
	isSlow      bool
}

func (c *kubeCluster) outages() []apiOutage {
	k := c.Kubernetes
	fault := func(f testcluster.APIFault) func(context.Context) error {
		return func(context.Context) error { k.SetFault(f); return nil }
	}
	return []apiOutage{
		{
			name: "forbidden", words: "refuses with 403",
			begin: func(ctx context.Context) error { return c.ns.Grant(ctx, nil) },
			end:   func(ctx context.Context) error { return c.ns.Grant(ctx, kubetest.LeastRights(c.ns.Objects)) },
		},
		{
			name: "slow", words: "did not answer in time",
			begin: fault(testcluster.SlowAnswers(kubeTTL)), end: fault(nil),
		},
		{
			name: "away", words: "cannot be reached",
			begin: func(ctx context.Context) error { return k.Kill(ctx) }, end: k.Start,
		},
		{
			name: "overloaded", words: "refuses with 429", isSlow: true,
			begin: fault(testcluster.TooManyRequests), end: fault(nil),
		},
		{
			name: "frozen", words: "the API server", isSlow: true,
			begin: func(context.Context) error { return k.Freeze() },
			end:   func(context.Context) error { return k.Thaw() },
		},
	}
}

// TestKubernetesOutages lets the API server fail for longer than ttl, in failsafe mode.
//
//evidence:kubernetes kubernetes/away
//evidence:kubernetes kubernetes/slow
//evidence:kubernetes kubernetes/forbidden
func TestKubernetesOutages(t *testing.T) {
	eachKubernetesKind(t, testcluster.ConfigMapsStore, func(t *testing.T, kind testcluster.Kind) {
		c := startKubeCluster(t, testcluster.Options{Kind: kind, Dynamic: kubeSettings(true), APIProxies: true})
		for _, o := range c.outages() {
			c.step(t, o.name, func(c *kubeCluster) {
				if o.isSlow {
					tier.NeedAll(c.t)
				}
				c.outlast(o, kubeTTL+time.Second)
			})
		}
	})
}

// TestKubernetesReadOnlyRole starts a standby that cannot open a session, as with a Role without
// create in a move from Patroni. It streams, and must not let a rolling update go on.
func TestKubernetesReadOnlyRole(t *testing.T) {
	tier.NeedAll(t)
	kubetest.Require(t)
	t.Parallel()
	c := startKubeCluster(t, testcluster.Options{
		Kind: testcluster.ConfigMapsStore, Nodes: 2, Dynamic: map[string]any{"ttl": 600},
	})
	standby := c.standby(c.awaitHealthy())
	awaitCode := func(path string, want int) {
		eventually(t, fmt.Sprint(path, " answers ", want), func() (bool, string) {
			got := standby.HealthStatus(t.Context(), path)
			return got == want, fmt.Sprint(got)
		})
	}
	c.mustDo(standby.Stop)
	rights := kubetest.LeastRights(c.ns.Objects)
	rights[0].Verbs = []string{"get", "list", "watch"}
	c.must(c.ns.Grant(t.Context(), rights))
	c.must(standby.Start())
	awaitCode("/replica?replication_state=streaming", http.StatusOK)
	awaitCode("/readiness", http.StatusServiceUnavailable)
	c.must(c.ns.Grant(t.Context(), kubetest.LeastRights(c.ns.Objects)))
	awaitCode("/readiness", http.StatusOK)
}

// TestKubernetesBudget lets it fail for five seconds, at the default settings.
//
//evidence:kubernetes may-skip
func TestKubernetesBudget(t *testing.T) {
	tier.NeedAll(t)
	kubetest.Require(t)
	t.Parallel()
	c := startKubeCluster(t, testcluster.Options{Kind: testcluster.ConfigMapsStore, APIProxies: true})
	for _, o := range c.outages() {
		c.step(t, o.name, func(c *kubeCluster) {
			leader := c.awaitHealthy()
			pid, _ := leader.Postmaster()
			// The worst moment is just before a renewal, which comes every ten seconds.
			c.awaitRenewal()
			<-time.After(9 * time.Second)
			c.mustDo(o.begin)
			<-time.After(5 * time.Second)
			c.mustDo(o.end)
			c.awaitRenewal()
			c.checkStillLeads(leader, pid)
		})
	}
}

func (c *kubeCluster) awaitRenewal() {
	c.t.Helper()
	since := time.Now()
	c.await("a renewal", func() error {
		gate, err := c.ns.Meta(c.t.Context(), c.ns.Objects, c.Kubernetes.Objects()[0])
		if at, _ := time.Parse(time.RFC3339, gate.Annotations["renewTime"]); err == nil && !at.After(since) {
			return fmt.Errorf("the last one was at %s", at)
		}
		return err
	})
}

// outlast checks that each member names the outage, and that the primary is not disturbed by it.
func (c *kubeCluster) outlast(o apiOutage, duration time.Duration) {
	leader := c.awaitHealthy()
	for _, n := range c.Nodes {
		c.awaitAnswer(n, "/failsafe", func(body string) bool { return strings.Count(body, "/patroni") == len(c.Nodes) })
	}
	pid, _ := leader.Postmaster()
	ledger := c.startLedger(leader)
	ledger.awaitProgress()
	c.mustDo(o.begin)
	over := time.After(duration) // authority ends by time, so there is no event to wait for
	for _, n := range c.Nodes {
		c.awaitAnswer(n, "/patroni", func(body string) bool {
			_, message, _ := strings.Cut(body, string(finding.APIServerFails))
			return strings.Contains(message, o.words)
		})
	}
	<-over
	for _, n := range c.Nodes {
		if code := n.HealthStatus(c.t.Context(), "/liveness"); code != http.StatusOK {
			c.t.Errorf("/liveness of %s: %d", n.Name, code)
		}
	}
	ledger.awaitProgress()
	c.mustDo(o.end)
	c.awaitRenewal()
	for _, n := range c.Nodes {
		c.awaitAnswer(n, "/patroni", func(body string) bool {
			return !strings.Contains(body, string(finding.APIServerFails))
		})
	}
	c.checkStillLeads(leader, pid)
	c.awaitLayout(leader)
	if lost := ledger.lost(leader); len(lost) > 0 {
		c.t.Errorf("rows are lost: %v", lost)
	}
}

func (c *kubeCluster) awaitAnswer(n *testcluster.Node, path string, ok func(body string) bool) {
	c.t.Helper()
	c.await("another answer of "+n.Name+" to "+path, func() error {
		_, body, err := n.REST(c.t.Context(), http.MethodGet, path, nil)
		if err == nil && !ok(body) {
			return errors.New(body)
		}
		return err
	})
}
