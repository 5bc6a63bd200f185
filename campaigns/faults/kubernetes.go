//go:build linux

package faults

import (
	"context"
	"net/http"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/kubetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// withinBudget is an outage of the store that a leader with a ttl of 5 s must outlast.
var withinBudget = durationRange{0, time.Second}

// tokenCache is how long an API server may accept a token that was revoked, and a loop more.
var tokenCache = durationRange{11 * time.Second, 12 * time.Second}

// kubernetesKinds are added to kinds if the store is Kubernetes. It has two API servers, which
// store-killed and store-frozen hit.
var kubernetesKinds = []kind{
	{
		name: "api-forbidden", component: stores, harmlessFor: withinBudget.to,
		durations:   []durationRange{withinBudget, {5 * time.Second, 5*time.Second + time.Millisecond}, longFault},
		description: "the members' Role loses all rights, so that each request gets 403",
		recovery:    "it has them again", fault: own(revokeRights, grantRights),
	},
	{
		name: "api-overloaded", component: stores, harmlessFor: withinBudget.to,
		durations:   []durationRange{withinBudget, longFault},
		description: "each request gets 429",
		recovery:    "requests are served again", fault: apiFault(testcluster.TooManyRequests),
	},
	{
		name: "api-slow", component: stores, harmlessFor: withinBudget.to,
		durations:   []durationRange{withinBudget, longFault},
		description: "each request arrives 3 s late, after its sender has given up",
		recovery:    "requests are prompt again",
		fault:       apiFault(testcluster.SlowAnswers(3 * time.Second)),
	},
	{
		name: "watches-silent", component: stores, harmlessFor: longFault.to, durations: []durationRange{longFault},
		description: "all watches stay open and report nothing",
		recovery:    "they are closed", fault: apiFault(testcluster.SilentWatches),
	},
	{
		name: "token-rotated", component: stores, harmlessFor: tokenCache.to, durations: []durationRange{tokenCache},
		description: "a member gets a new token, and its old one is revoked",
		recovery:    "the agent reads the new one", fault: own(rotateToken, nil),
	},
	{
		name: "controllers-restarted", component: stores, harmlessFor: longFault.to,
		durations:   []durationRange{longFault},
		description: "the controller manager is restarted, and deletes Endpoints that have no Service",
		recovery:    "it runs", fault: own(restartControllers, nil),
	},
	{
		name: "object-deleted", component: stores, durations: []durationRange{shortFault},
		description: "one of the cluster's five objects is deleted",
		recovery:    "the members create it again", fault: own(deleteObject, nil),
	},
}

func revokeRights(ctx context.Context, h *injection) error {
	return h.s.c.Kubernetes.Namespace.Grant(ctx, nil)
}

func grantRights(ctx context.Context, h *injection) error {
	ns := h.s.c.Kubernetes.Namespace
	return ns.Grant(ctx, kubetest.LeastRights(ns.Objects))
}

func apiFault(f testcluster.APIFault) choice {
	set := func(to testcluster.APIFault) action {
		return func(_ context.Context, h *injection) error {
			h.s.c.Kubernetes.SetFault(to)
			return nil
		}
	}
	return own(set(f), set(nil))
}

func rotateToken(ctx context.Context, h *injection) error {
	return h.s.c.Kubernetes.RotateToken(ctx, h.node)
}

func restartControllers(ctx context.Context, h *injection) error {
	return h.s.c.Kubernetes.StartControllers(ctx)
}

// deleteObject takes the objects in turns, so that five such faults hit each.
func deleteObject(ctx context.Context, h *injection) error {
	k := h.s.c.Kubernetes
	names := k.Objects()
	h.reply = names[h.s.objectsDeleted%len(names)]
	h.s.objectsDeleted++
	err := k.Namespace.Delete(ctx, k.Namespace.Objects, h.reply)
	if kubetest.Status(err) == http.StatusNotFound { // there has been no switchover yet
		h.reply += ", which did not exist"
		return nil
	}
	return err
}

// checkHarmless reports a demotion by a single fault that the leader must outlast. postmaster is
// the leader's from before the fault.
func (r *record) checkHarmless(s *cluster, hits []*injection, postmaster int) {
	limit := kindOf(hits[0].Kind).harmlessFor
	if len(hits) > 1 || limit == 0 || hits[0].For > limit {
		return
	}
	if now, _ := s.leader.Postmaster(); now != postmaster {
		r.addViolation("%s for %v has stopped the leader's server", hits[0].Kind, hits[0].For)
	}
}
