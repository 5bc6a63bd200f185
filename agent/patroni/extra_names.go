package patroni

import (
	"context"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/wire"
)

// The names in the dynamic configuration go into a certificate that only PostgreSQL uses. That of
// the embedded etcd and the REST API must not depend on the DCS: etcd looks up the names in the
// certificates of its peers, and a mistake could then not be corrected.

// issueRetryInterval is the time between two attempts to write that certificate.
const issueRetryInterval = 10 * time.Second

// issueServerFile writes the certificate for names, and makes later settings refer to it. Without
// names they refer to the member's certificate.
func (l *liveConfig) issueServerFile(names []string) (err error) {
	file := ""
	if len(names) > 0 && l.initial.TLS.PostgreSQL {
		if file, err = wire.IssueServerFile(l.initial, names); err != nil {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.serverFile, l.serverNames = file, names
	return nil
}

func (l *liveConfig) issuedNames() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.serverNames
}

// issueCachedNames keeps a server from losing the names for a moment when its agent is restarted.
func (a *Agent) issueCachedNames() {
	raw := usableCache{a.cfg.Cache(), a.cfg}.Load()
	if raw == nil {
		return
	}
	s, _ := a.cfg.Dynamic(raw)               // Load has checked it
	_ = a.live.issueServerFile(s.ExtraNames) // watchExtraNames tries again, and reports a failure
}

// watchExtraNames gives the server a new certificate whenever the names change, until ctx ends.
func (a *Agent) watchExtraNames(ctx context.Context) {
	for isFailing := false; ctx.Err() == nil; {
		issued := a.live.issuedNames()
		st, err := a.Node().Wait(ctx, func(st *ha.Status) bool {
			return !st.ClusterAt.IsZero() && !slices.Equal(st.Settings.ExtraNames, issued)
		})
		if err != nil {
			return
		}
		if err = a.applyExtraNames(st.Settings.ExtraNames); err == nil {
			a.log.Info("the server's certificate was reissued", "extra_names", st.Settings.ExtraNames)
			isFailing = false
			continue
		}
		if !isFailing {
			a.log.Warn("the server's certificate lacks the new tls.extra_names", "error", err)
		}
		isFailing = true
		select {
		case <-time.After(issueRetryInterval):
		case <-ctx.Done():
		}
	}
}

func (a *Agent) applyExtraNames(names []string) error {
	a.reloadMu.Lock()
	defer a.reloadMu.Unlock()
	if err := a.live.issueServerFile(names); err != nil {
		return err
	}
	return a.live.deliver(func(s ha.Settings) error { return a.node.Reload(s, nil) })
}
