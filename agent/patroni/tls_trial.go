package patroni

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// attemptTimeout bounds each connection of a trial.
const attemptTimeout = 10 * time.Second

// TryTLSChange tests a change of the section tls in the file, without applying it. It fails if the
// change would replace the operator's server certificate, or if a connection of this member would
// stop working. Call it before [Agent.Suspend]. It does nothing if the section has not changed.
func (a *Agent) TryTLSChange(ctx context.Context) error {
	next, _, err := a.live.read(config.Checks{})
	if err != nil || next.TLS == a.cfg.TLS {
		return nil // Suspend reports the mistakes in the file
	}
	if err := checkTLSChange(a.cfg.TLS, next.TLS); err != nil {
		return err
	}
	t := &tlsTrial{Agent: a, next: next, status: a.Node().Status(), server: a.node.Inspector()}
	if err := t.run(ctx); err != nil {
		return fmt.Errorf("the change of tls was not applied: %w", err)
	}
	return nil
}

// tlsTrial compares the running configuration with the next one. Members change one at a time, so
// the next one must work with the other members as they are now.
type tlsTrial struct {
	*Agent
	next   *config.Config // its certificates are in a temporary directory
	status *ha.Status
	server inspection.Server
}

func (t *tlsTrial) run(ctx context.Context) error {
	if err := cmp.Or(t.checkAllConverted(), t.checkServerCertificate(ctx)); err != nil {
		return err
	}
	// The real ones go next to it, so this also shows that they can be written.
	pg := instance.Config{Name: t.cfg.Name, DataDir: t.cfg.PostgreSQL.DataDir}
	dir, err := pg.FindStateDir()
	if err == nil {
		dir, err = os.MkdirTemp(dir, ".tls-trial-")
	}
	if err != nil {
		return fmt.Errorf("create a directory for the new certificates: %w", err)
	}
	defer os.RemoveAll(dir)
	t.next.MoveTLSFiles(dir)
	if err := wire.IssueFiles(t.next); err != nil {
		return err
	}
	api, err := restclient.New(wire.RESTClient(t.next, true))
	if err != nil {
		return err
	}
	checks := append(t.sourceChecks(), t.checkEtcd)
	for _, m := range t.status.Cluster.Members {
		if m.Name != t.cfg.Name {
			checks = append(checks, t.memberChecks(m, api)...)
		}
	}
	errs := make([]error, len(checks))
	var all sync.WaitGroup
	for i, check := range checks {
		all.Go(func() { errs[i] = check(ctx) })
	}
	all.Wait()
	return cmp.Or(ctx.Err(), cmp.Or(errs...))
}

// checkAllConverted refuses the end of allow_plain while a member still depends on it.
func (t *tlsTrial) checkAllConverted() error {
	if !t.cfg.TLS.AllowPlain || t.next.TLS.AllowPlain {
		return nil
	}
	const hint = " (hint: keep tls.allow_plain until all members and witnesses have applied tls.secret)"
	for _, m := range t.status.Cluster.Members {
		if t.next.TLS.Secret != "" && strings.HasPrefix(m.Data.APIURL, "http://") {
			return errors.New(m.Name + " does not use TLS yet" + hint)
		}
	}
	if t.embeddedEtcd != nil && t.embeddedEtcd.IsConverting() {
		return errors.New("the embedded etcd has not finished switching to TLS" + hint)
	}
	return nil
}

// checkServerCertificate checks a switch between the certificate from the secret and another one.
func (t *tlsTrial) checkServerCertificate(ctx context.Context) error {
	if t.next.TLS.PostgreSQL == t.cfg.TLS.PostgreSQL {
		return nil
	}
	dynamic := t.live.dynamic()
	s, err := t.next.Dynamic(dynamic)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	switch own, err := doctor.ReadServerTLS(ctx, t.server, s.Postgres); {
	case err != nil:
		return fmt.Errorf("%w (hint: PostgreSQL must be running on this member)", err)
	case t.next.TLS.PostgreSQL && own.HasOwnCertificate():
		return fmt.Errorf("tls.secret would replace the server certificate %s, which is set in %s, and clients that "+
			"verify it could no longer connect (hint: to keep it, add ssl: on to postgresql.parameters in each "+
			"member's file; to replace it, remove ssl and ssl_cert_file where they are set)", own.CertFile, own.Source)
	case !t.next.TLS.PostgreSQL && (own.SSL == "" || own.IsOn() && own.CertFile == ""):
		return errors.New("the server would give up the certificate from tls.secret without having another one " +
			"(hint: set ssl, ssl_cert_file and ssl_key_file together in postgresql.parameters)")
	}
	return nil
}

// trialCheck returns an error if the change must be refused.
type trialCheck func(context.Context) error

// attempt makes one connection, with the next or with the running configuration.
type attempt func(ctx context.Context, isNext bool) error

func (try attempt) bounded(ctx context.Context, isNext bool) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	return try(ctx, isNext)
}

// mustKeepWorking fails if the change breaks a connection. One that fails already, as to a member
// that is down, must not block the change, unless it is in use and would have to be opened again.
func mustKeepWorking(what string, isInUse bool, try attempt) trialCheck {
	return func(ctx context.Context) error {
		err := try.bounded(ctx, true)
		if err == nil || !isInUse && try.bounded(ctx, false) != nil {
			return nil
		}
		return fmt.Errorf("%s would fail: %w%s", what, err, skippedStepHint)
	}
}

const skippedStepHint = " (hint: check that all members and witnesses have applied the previous step, " +
	"with the same secrets and passwords)"

// memberChecks tests the connections to the agent and the server of m.
func (t *tlsTrial) memberChecks(m dcs.Member, nextAPI *restclient.Client) []trialCheck {
	checks := []trialCheck{mustKeepWorking("requests to the REST API of "+m.Name, false, t.askAgent(m, nextAPI))}
	to, err := postgres.ParseConninfo(m.Data.ConnURL)
	port, portErr := strconv.Atoi(cmp.Or(to["port"], "5432"))
	if err != nil || portErr != nil || to["host"] == "" {
		return checks
	}
	s := t.status.Settings
	isUpstream := t.isStreaming() && m.Name == t.upstreamName()
	replication := t.logIn(inspection.Login{Host: to["host"], Port: port, Replication: true})
	checks = append(checks, mustKeepWorking("replication from "+m.Name, isUpstream, replication))
	if s.Postgres.UsePgRewind {
		rewind := t.logIn(inspection.Login{Host: to["host"], Port: port})
		checks = append(checks, mustKeepWorking("pg_rewind from "+m.Name, false, rewind))
	}
	if t.leaderStopsUsingSecret() {
		checks = append(checks, func(ctx context.Context) error {
			if replication.bounded(ctx, false) != nil {
				return nil // it has given up that certificate too, and no longer expects it of others
			}
			return fmt.Errorf("%s accepts only server certificates from tls.secret, and could no longer replicate "+
				"(hint: give the standbys their own certificates first)", m.Name)
		})
	}
	return checks
}

// upstreamName is the member in the tag replicatefrom while its server runs, or else the leader.
func (t *tlsTrial) upstreamName() string {
	c := &t.status.Cluster
	if m := c.Member(t.status.Settings.Tags.ReplicateFrom); m != nil && m.Data.State == dcs.StateRunning {
		return m.Name
	}
	return c.LeaderName()
}

func (t *tlsTrial) isStreaming() bool { return t.status.Member.ReplicationState == "streaming" }

// leaderStopsUsingSecret reports whether this member leads, and gives up the server certificate
// that members with its present configuration insist on.
func (t *tlsTrial) leaderStopsUsingSecret() bool {
	return t.status.Cluster.LeaderName() == t.cfg.Name && !t.next.TLS.PostgreSQL &&
		verifiesSecret(t.cfg.PostgreSQL.Authentication.Replication, t.cfg.TLS)
}

// sourceChecks tests the connection to the source of a standby cluster.
func (t *tlsTrial) sourceChecks() []trialCheck {
	source := t.status.Settings.Standby
	if !t.status.Settings.StandbyCluster || source.Host == "" {
		return nil
	}
	isInUse := t.isStreaming() && t.status.Cluster.LeaderName() == t.cfg.Name
	login := inspection.Login{Host: source.Host, Port: cmp.Or(source.Port, 5432), Replication: true}
	return []trialCheck{mustKeepWorking("replication from "+source.Host, isInUse, t.logIn(login))}
}

// askAgent sends a guarded request without effect.
func (t *tlsTrial) askAgent(m dcs.Member, nextAPI *restclient.Client) attempt {
	return func(ctx context.Context, isNext bool) error {
		client := t.peers
		if isNext {
			client = nextAPI
		}
		a, err := client.Do(ctx, http.MethodGet, m.Data.APIURL, "/doctor?only="+string(doctor.Access), nil)
		if a.Code == http.StatusUnauthorized || a.Code == http.StatusForbidden {
			return fmt.Errorf("status %d: %s", a.Code, a.Body)
		}
		return err
	}
}

// logIn connects to the server that l names, as the role for replication or for pg_rewind.
func (t *tlsTrial) logIn(l inspection.Login) attempt {
	auth := t.next.PostgreSQL.Authentication
	role := auth.Superuser
	if l.Replication {
		role = auth.Replication
	} else if auth.Rewind.Username != "" {
		role = auth.Rewind
	}
	return func(ctx context.Context, isNext bool) error {
		l := l
		l.Username, l.Password = role.Username, string(role.Password)
		if l.Options = withLoginTLS(role, t.cfg.TLS).Options; isNext {
			l.Options = t.withNextFiles(withLoginTLS(role, t.next.TLS).Options)
		}
		return t.server.LogInWithLibpq(ctx, l)
	}
}

// withNextFiles redirects options in which the operator has named the files that the agent writes.
func (t *tlsTrial) withNextFiles(options postgres.Conninfo) postgres.Conninfo {
	next := maps.Clone(options)
	for key, file := range options {
		switch {
		case !t.cfg.TLS.Issues(file):
		case file == t.cfg.TLS.CAFile:
			next[key] = t.next.TLS.CAFile
		default:
			next[key] = t.next.TLS.MemberFile
		}
	}
	return next
}

// checkEtcd asks the healthy members of the embedded etcd, including witnesses, with the next
// certificates.
func (t *tlsTrial) checkEtcd(ctx context.Context) error {
	e := t.next.EmbedEtcd
	if t.embeddedEtcd == nil || e == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*attemptTimeout)
	defer cancel()
	others, err := t.embeddedEtcd.Others(ctx)
	if err != nil {
		return fmt.Errorf("list the members of the embedded etcd: %w", err)
	}
	others = slices.DeleteFunc(others, func(m members.Member) bool { return !m.Healthy })
	for i := range others {
		others[i].Healthy = false
	}
	members.Look(ctx, others, &members.TLS{CertFile: e.Cert, KeyFile: e.Key, CAFile: e.CACert})
	for _, m := range others {
		if !m.Healthy {
			return fmt.Errorf("connections to the embedded etcd of %s would fail: %s%s", m.Name,
				cmp.Or(m.Problem, "it has no leader"), skippedStepHint)
		}
	}
	return nil
}
