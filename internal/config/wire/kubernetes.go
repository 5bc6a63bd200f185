package wire

import (
	"errors"
	"log/slog"
	"net/http"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
)

// Connect is kubeconfig.Connect, which only the commands link.
type Connect = func(*config.Kubernetes, *slog.Logger) (client *http.Client, server string, err error)

// MemberBackend is Backend for the agent, on any store.
func MemberBackend(cfg *config.Config, connect Connect, logger *slog.Logger) (dcs.Backend, error) {
	if cfg.Kubernetes == nil {
		return Backend(cfg, logger)
	}
	return openKubernetes(cfg.Kubernetes, cfg.Scope, cfg.Name, connect, logger)
}

// ToolBackend is Backend, on any store, for a program that is no member although it may read a
// member's file. On Kubernetes it writes to no pod, and ends no session.
func ToolBackend(cfg *config.Config, connect Connect, logger *slog.Logger) (dcs.Backend, error) {
	if cfg.Kubernetes == nil {
		return Backend(cfg, logger)
	}
	k := *cfg.Kubernetes
	k.BypassAPIService = false // a workstation does not reach the servers' own addresses
	return openKubernetes(&k, cfg.Scope, "", connect, logger)
}

func openKubernetes(
	k *config.Kubernetes, scope, pod string, connect Connect, logger *slog.Logger,
) (dcs.Backend, error) {
	if connect == nil {
		return nil, errors.New("this program has no client for Kubernetes " +
			"(hint: set patroni.Config.Kubernetes to kubeconfig.Connect)")
	}
	client, server, err := connect(k, logger)
	if err != nil {
		return nil, err
	}
	out := kubernetes.Config{
		Client: client, URL: server, Namespace: k.Namespace, Scope: scope, Name: pod, Logger: logger,
		Labels: k.Labels, ScopeLabel: k.ScopeLabel, RoleLabel: k.RoleLabel, TmpRoleLabel: k.TmpRoleLabel,
		LeaderLabelValue: k.LeaderLabelValue, StandbyLeaderLabelValue: k.StandbyLeaderLabelValue,
		FollowerLabelValue: k.FollowerLabelValue, BootstrapLabels: k.BootstrapLabels,
		UseEndpoints: k.UseEndpoints, PodIP: k.PodIP,
	}
	for _, p := range k.Ports {
		out.Ports = append(out.Ports, kubernetes.Port{Name: p.Name, Port: p.Port, Protocol: p.Protocol})
	}
	if k.NamespaceIsTopLevel {
		if out.Namespace, err = chooseNamespace(out, podNamespace()); err != nil {
			return nil, err
		}
		if out.Namespace != k.Namespace {
			logqueue.Wrap(logger).Warn("the cluster stays in the namespace default, and the key namespace is ignored " +
				"(hint: set kubernetes.namespace)")
		}
	}
	b, err := kubernetes.New(out)
	if err != nil {
		return nil, err
	}
	return b, nil
}
