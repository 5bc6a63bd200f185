package patroni

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/config"
)

// Suspend is ha.Node.Suspend for a successor that starts from the same file. It refuses if the file
// now describes another member, and reloads other changes first, so that only the program changes.
// An embedded etcd member hands its leadership over.
func (a *Agent) Suspend(ctx context.Context, away time.Duration, replace func() error) error {
	next, _, err := a.live.read(config.Checks{Files: true})
	if err != nil {
		return err
	}
	if keys := changesThatPreventTakeover(a.cfg, next); len(keys) > 0 {
		return fmt.Errorf("the configuration has changed %s since the agent started "+
			"(hint: undo that, or restart the agent)", strings.Join(keys, ", "))
	}
	if err := checkTLSChange(a.cfg.TLS, next.TLS); err != nil {
		return err
	}
	if !reflect.DeepEqual(next, a.File()) {
		if err := a.Reload(); err != nil {
			return fmt.Errorf("reload the changed configuration: %w", err)
		}
	}
	if a.embeddedEtcd != nil {
		// etcd's leadership stays where it is if the move is refused anyway.
		if err := a.Node().Suspend(ctx, away, func() error { return nil }); err != nil {
			return err
		}
		if err := a.embeddedEtcd.PrepareRestart(ctx); err == nil && ctx.Err() != nil {
			return errors.New("a member of the embedded etcd does not answer (hint: start or remove the one that " +
				"tanistctl etcd members shows as down, or restart this agent instead)")
		} else if err != nil {
			return err
		}
	}
	return a.Node().Suspend(ctx, away, replace)
}

// changesThatPreventTakeover lists the changed keys with which a successor might not recognize the
// server, the keys or the watchdog of this agent. The store may have other addresses: a successor
// can check beforehand that it finds the member key there.
func changesThatPreventTakeover(running, next *config.Config) []string {
	return slices.DeleteFunc(running.RestartNeeded(next), func(key string) bool {
		switch key {
		case "etcd3", "consul", "zookeeper", "tls":
			return true
		case "restapi.certfile":
			return running.TLS != next.TLS && next.RestAPI.Scheme() == "https"
		case "embedetcd":
			if running.TLS != next.TLS && next.EmbedEtcd != nil && next.EmbedEtcd.Protocol == "https" {
				return isSameEtcdMember(withoutTLS(running.EmbedEtcd), withoutTLS(next.EmbedEtcd))
			}
			return isSameEtcdMember(running.EmbedEtcd, next.EmbedEtcd)
		}
		return strings.HasPrefix(key, "log.")
	})
}

// isSameEtcdMember reports whether two sections differ only in what they say about the cluster's
// members. A member with data ignores that, and the manual asks to keep it up to date.
func isSameEtcdMember(a, b *config.EmbedEtcd) bool {
	if a == nil || b == nil {
		return false
	}
	same := *b
	same.Hosts, same.InitialCluster, same.InitialClusterState = a.Hosts, a.InitialCluster, a.InitialClusterState
	return reflect.DeepEqual(*a, same)
}

// withoutTLS returns a copy of e without its protocol and certificates.
func withoutTLS(e *config.EmbedEtcd) *config.EmbedEtcd {
	if e == nil {
		return nil
	}
	plain := *e
	plain.Protocol, plain.CACert, plain.Cert, plain.Key, plain.FromSecret = "", "", "", "", false
	lists := []*[]string{&plain.ClientListen, &plain.PeerListen, &plain.ClientAdvertise, &plain.PeerAdvertise}
	for _, urls := range lists {
		*urls = slices.Clone(*urls)
		for i, u := range *urls {
			_, (*urls)[i], _ = strings.Cut(u, "://")
		}
	}
	return &plain
}
