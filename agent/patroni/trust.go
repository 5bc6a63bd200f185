package patroni

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/doctor"
)

// prober compares the secrets of other members with ours.
type prober struct {
	self doctor.Truster
	cert tls.Certificate
}

func (a *Agent) newProber() (prober, error) {
	ca, err := wire.Authority(a.cfg)
	if err != nil {
		return prober{}, err
	}
	pair, err := ca.Client(a.cfg.Name)
	if err != nil {
		return prober{}, err
	}
	cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
	return prober{doctor.Truster{Name: a.cfg.Name, Trust: ca.Trust()}, cert}, err
}

// judge probes the member at a URL.
func (p prober) judge(ctx context.Context, name, url string) ([]finding.Finding, error) {
	trust, err := doctor.ProbeTrust(ctx, url, p.cert)
	if errors.Is(err, doctor.ErrNoTLS) {
		return []finding.Finding{doctor.LacksSecret(name, "tls.secret")}, nil
	}
	peer := doctor.Truster{Name: name, Trust: trust}
	return append(p.self.Compare(peer), peer.OldSecret()...), err
}

// findRejected returns the absent members whose agents answer with a secret that we do not accept.
// Their etcd members cannot join, and so never answer on the client port.
func (p prober) findRejected(ctx context.Context, absent []ha.Absent) []string {
	names := make([]string, len(absent))
	var work sync.WaitGroup
	for i, m := range absent {
		work.Go(func() {
			trust, err := doctor.ProbeTrust(ctx, m.Last.APIURL, p.cert)
			if err == nil && trust.Current != "" && !p.self.Accepts(trust) {
				names[i] = m.Name
			}
		})
	}
	work.Wait()
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// checkTrust probes the other members' REST APIs, and the other members of the embedded etcd, which
// include the witnesses. The error names those of them about which nothing else reports.
func (a *Agent) checkTrust(ctx context.Context) ([]finding.Finding, error) {
	p, err := a.newProber()
	if err != nil {
		return nil, err
	}
	var (
		mu       sync.Mutex
		work     sync.WaitGroup
		all      = p.self.OldSecret()
		unknown  []string
		rejected []string
	)
	cluster := a.Node().Status().Cluster
	probe := func(name, url string) {
		found, err := p.judge(ctx, name, url)
		mu.Lock()
		defer mu.Unlock()
		if all = append(all, found...); err != nil && cluster.Member(name) == nil {
			unknown = append(unknown, name)
		}
	}
	for _, m := range cluster.Members {
		if m.Name != a.cfg.Name && a.cfg.TLS.Issues(a.cfg.RestAPI.CertFile) {
			work.Go(func() { probe(m.Name, m.Data.APIURL) })
		}
	}
	if e := a.cfg.EmbedEtcd; e != nil && e.FromSecret {
		var urls map[string]string
		urls, err = a.embeddedEtcd.OtherClientURLs(ctx)
		for name, url := range urls {
			work.Go(func() { probe(name, url) })
		}
		// The address of a member that was removed may belong to another cluster by now.
		isRemoved := func(m ha.Absent) bool { return urls[m.Name] == "" }
		rejected = p.findRejected(ctx, slices.DeleteFunc(slices.Clone(a.Node().Explain().Absent), isRemoved))
	}
	work.Wait()
	for _, name := range rejected {
		all = append(all, doctor.CannotRejoin(name))
	}
	unknown = slices.DeleteFunc(unknown, func(name string) bool { return slices.Contains(rejected, name) })
	if slices.Sort(unknown); len(unknown) > 0 {
		err = fmt.Errorf("these etcd members do not answer, so their secrets are unknown: %s",
			strings.Join(unknown, ", "))
	}
	return all, err
}

// judgeLeader finds what keeps a member that runs with t from connecting to the leader.
func (p prober) judgeLeader(ctx context.Context, t config.TLS, leader *dcs.Member) ([]finding.Finding, error) {
	if leader.Name == p.self.Name {
		return nil, nil
	}
	if strings.HasPrefix(leader.Data.APIURL, "http://") && t.PostgreSQL && !t.AllowPlain {
		return []finding.Finding{finding.Newf(finding.SecretDiffers, p.self.Name,
			"%s requires TLS, but the leader %s runs without tls.secret (hint: set tls.allow_plain until all members "+
				"have the secret, and restart the agent)", p.self.Name, leader.Name)}, nil
	}
	found, err := p.judge(ctx, leader.Name, leader.Data.APIURL)
	// The others are steps of a change, and are not for the public member key.
	return slices.DeleteFunc(found, func(f finding.Finding) bool { return f.Severity != finding.Critical }), err
}

// leaderSecretInterval is how often a member looks for a leader that it has not compared yet.
const leaderSecretInterval = 5 * time.Second

// watchLeaderSecret reports a finding while the leader has a secret with which this member cannot
// connect to it. The errors of libpq only say that a certificate could not be verified.
func (a *Agent) watchLeaderSecret(ctx context.Context) {
	p, err := a.newProber()
	if err != nil {
		a.log.Warn("tls.secret cannot be compared with the leader's", "error", err)
		return
	}
	for accepted := ""; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(leaderSecretInterval):
		}
		st := a.Node().Status()
		if st == nil {
			continue
		}
		leader := st.Cluster.Member(st.Cluster.LeaderName())
		if leader == nil || leader.Name == accepted {
			continue
		}
		found, err := p.judgeLeader(ctx, a.cfg.TLS, leader)
		if err != nil {
			continue
		}
		if accepted = ""; len(found) == 0 {
			accepted = leader.Name
		}
		a.Node().SetFindings("secret", found...)
	}
}
