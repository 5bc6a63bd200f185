package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/catalog"
	"github.com/tanist-ha/tanist/internal/cluster/identity"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/tls/authority"
	"github.com/tanist-ha/tanist/postgres"
)

// contact is a check in which a member connects to another one.
type contact struct {
	name       Name
	from, to   string
	peer       *dcs.Member // nil for the source of a standby cluster
	host       string
	port       int
	isNeeded   bool // a failover or a copy may depend on it
	isFailsafe bool // the peer must also accept commands
}

func (c contact) check() Check { return Check{Name: c.name, Member: c.from, Peer: c.to} }

// entersDatabase reports whether it is a login that a closed primary rejects.
func (c contact) entersDatabase() bool { return c.name == RewindLogin || c.name == SlotSyncLogin }

// A contact takes at most the sum of these.
const (
	firstTimeout  = 2500 * time.Millisecond
	pollTimeout   = time.Second
	secondTimeout = 1500 * time.Millisecond
)

// contactsOf lists the connections that a member may need after a failover.
func contactsOf(st *ha.Status) (all []contact) {
	logins := []Name{ReplicationLogin}
	if st.Settings.Postgres.UsePgRewind {
		logins = append(logins, RewindLogin)
	}
	if syncsSlots(st) {
		logins = append(logins, SlotSyncLogin)
	}
	for i := range st.Cluster.Members {
		peer := &st.Cluster.Members[i]
		if peer.Name == st.Name {
			continue
		}
		all = append(all, contact{
			name: PeerAPI, from: st.Name, to: peer.Name, peer: peer,
			isNeeded: !st.Settings.Tags.NoFailover, isFailsafe: st.Settings.Failsafe,
		})
		for _, name := range logins {
			all = append(all, loginTo(st, name, peer))
		}
	}
	if s := st.Settings.Standby; st.Settings.StandbyCluster && s.Host != "" {
		port := cmp.Or(s.Port, 5432)
		all = append(all, contact{
			name: ReplicationLogin, from: st.Name, to: net.JoinHostPort(s.Host, strconv.Itoa(port)),
			host: s.Host, port: port, isNeeded: !st.Settings.Tags.NoFailover,
		})
	}
	return all
}

// syncsSlots reports whether PostgreSQL copies a failover slot to the member while it is a standby.
func syncsSlots(st *ha.Status) bool {
	s, isSynced := &st.Settings, func(slot string) bool {
		_, isMarked := st.Cluster.Status.Slots[takeover.SyncedSlotPrefix+slot]
		return isMarked
	}
	if s.Tags.NoStream || s.Tags.ReplicateFrom != "" ||
		!slices.ContainsFunc(takeover.PublishedSlots(st.Cluster.Status), isSynced) {
		return false
	}
	if own := s.Postgres.Parameter(postgres.RoleReplica, "sync_replication_slots"); own != "" {
		return tags.True(own)
	}
	isLogical := func(p ha.PermanentSlot) bool { return !p.Physical() }
	return s.Postgres.UseSlots && !s.Tags.NoFailover && slices.ContainsFunc(s.Slots.Permanent, isLogical)
}

func loginTo(st *ha.Status, name Name, peer *dcs.Member) contact {
	c := contact{name: name, from: st.Name, to: peer.Name, peer: peer}
	c.host, c.port = serverAddress(peer)
	isUpstream := st.Settings.Tags.ReplicateFrom == peer.Name || tags.True(peer.Data.Tags["clonefrom"])
	c.isNeeded = mayLead(peer) || st.Cluster.LeaderName() == peer.Name || name == ReplicationLogin && isUpstream
	return c
}

// serverAddress returns an empty host if the member publishes no usable conn_url.
func serverAddress(m *dcs.Member) (host string, port int) {
	to, err := postgres.ParseConninfo(m.Data.ConnURL)
	if err != nil {
		return "", 0
	}
	if port, err = strconv.Atoi(cmp.Or(to["port"], "5432")); err != nil {
		return "", 0
	}
	return to["host"], port
}

func mayLead(m *dcs.Member) bool { return !tags.Failover(m.Data.Tags).Never }

func (m *Member) contactAll(ctx context.Context, contacts []contact) []Check {
	checks := make([]Check, len(contacts))
	var all sync.WaitGroup
	for i, c := range contacts {
		all.Go(func() {
			if c.name == PeerAPI {
				checks[i] = m.checkPeerAPI(ctx, c)
			} else {
				checks[i] = m.checkLogin(ctx, c)
			}
		})
	}
	all.Wait()
	return checks
}

// checkLogin fails only if the peer's server is known to run: it has rejected the login, or it
// answers its own agent between two attempts that did not reach it.
func (m *Member) checkLogin(ctx context.Context, c contact) Check {
	if c.host == "" {
		return c.check().unknown("%s does not publish the address of its PostgreSQL server", c.to)
	}
	err := m.logIn(ctx, c, firstTimeout)
	if err != nil && !isFromServer(err) && c.peer != nil {
		if !m.serverAnswers(ctx, c.peer) {
			return c.check().unknown("the server of %s does not answer", c.to)
		}
		err = m.logIn(ctx, c, secondTimeout)
	}
	if err == nil {
		return c.check().judged("")
	}
	cause, remedy := explainLogin(c.name, err)
	switch {
	case cause == "" || ctx.Err() != nil:
		return c.check().unknown("%s is not accepting connections: %s", c.to, describe(err))
	case c.entersDatabase() && c.peer.Data.TanistAils != "":
		// After a crash in synchronous mode it admits only standbys for a while.
		return c.check().unknown("the server of %s is unhealthy: %s", c.to, cause)
	}
	return c.failed(err, cause, remedy)
}

// deniedFunctions is the error of a rewind role that lacks privileges.
type deniedFunctions []string

func (d deniedFunctions) Error() string { return "the role may not call " + strings.Join(d, ", ") }

func (m *Member) logIn(ctx context.Context, c contact, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := m.logInOnce(ctx, c)
	// All members log in at the same time, and may take the last WAL senders from each other.
	for range 3 {
		answer, ok := errors.AsType[*postgres.ServerError](err)
		if !ok || answer.Code != postgres.CodeTooManyConnections {
			break
		}
		select {
		case <-time.After(rand.N(timeout / 8)):
			err = m.logInOnce(ctx, c)
		case <-ctx.Done():
		}
	}
	return err
}

func (m *Member) logInOnce(ctx context.Context, c contact) error {
	switch c.name {
	case ReplicationLogin:
		return m.Server.LogInForReplication(ctx, c.host, c.port)
	case SlotSyncLogin:
		return m.Server.LogInForSlotSync(ctx, c.host, c.port)
	}
	denied, err := m.Server.LogInForRewind(ctx, c.host, c.port)
	if len(denied) > 0 {
		return deniedFunctions(denied)
	}
	return err
}

func isFromServer(err error) bool {
	_, isAnswer := errors.AsType[*postgres.ServerError](err)
	_, lacksGrant := errors.AsType[deniedFunctions](err)
	return isAnswer || lacksGrant
}

func (m *Member) serverAnswers(ctx context.Context, peer *dcs.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	a := m.Peers.Poll(ctx, []dcs.Member{*peer})[0]
	return a.Reachable && a.State == dcs.StateRunning && a.Position.LSN != 0 && a.Age < pollTimeout
}

// explainLogin says why a login has failed, and what helps. The cause is empty if the error says
// nothing about later logins, such as that of a server that starts, or is slow or full.
func explainLogin(name Name, err error) (cause, remedy string) {
	section := "postgresql.authentication.replication"
	if name == RewindLogin {
		section = "postgresql.authentication.rewind (or superuser)"
	}
	if denied, ok := errors.AsType[deniedFunctions](err); ok {
		return denied.Error(), "on the leader, GRANT EXECUTE on these functions to the role of " + section
	}
	if answer, ok := errors.AsType[*postgres.ServerError](err); ok {
		return explainRejection(name, answer, section)
	}
	switch text := describe(err); {
	case strings.Contains(text, "tls") || strings.Contains(text, "certificate"):
		return text, "check the certificate of the other server, and the TLS settings in " + section
	case strings.Contains(text, "dial error"):
		return text, "check the firewall, and listen and connect_address in the other member's postgresql section"
	case errors.Is(err, context.DeadlineExceeded):
		return "", ""
	default:
		return text, ""
	}
}

func explainRejection(name Name, answer *postgres.ServerError, section string) (cause, remedy string) {
	switch code := answer.Code; {
	case code == postgres.CodeInvalidPassword:
		return answer.Message, "the password in " + section + " must match the role's password, and the role's VALID " +
			"UNTIL must not have passed; after changing the file, run tanistctl reload"
	case code == postgres.CodeInsufficientPrivilege && name == ReplicationLogin:
		return "the role may not start WAL senders", "on the leader, give the role of " + section +
			" the attribute REPLICATION"
	case code == postgres.CodeInvalidAuth, code == postgres.CodeInsufficientPrivilege,
		code == postgres.CodeUndefinedDatabase:
		return answer.Message, ""
	}
	return "", ""
}

// describe returns the innermost part of a driver's error. It leaves out the time and the port of
// our end, which would make a finding change with each attempt.
func describe(err error) string {
	if answer, ok := errors.AsType[*postgres.ServerError](err); ok {
		return answer.Message
	}
	if authority.IsOfAnotherSecret(err) {
		return "its certificate comes from a different tls.secret"
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return "its certificate has expired, or is not valid yet"
	}
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "its certificate is rejected: " + rejected.Err.Error()
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Source != nil {
		return op.Op + ": " + op.Err.Error()
	}
	text := strings.TrimSpace(err.Error())
	if at := strings.Index(text, "`:"); at >= 0 { // pgx quotes the role and the database first
		text, _, _ = strings.Cut(strings.TrimSpace(text[at+2:]), "\n")
	}
	return redact.Text(text)
}

// checkPeerAPI fails if the peer's agent answers, and not as an election or failsafe mode needs it.
func (m *Member) checkPeerAPI(ctx context.Context, c contact) Check {
	if m.Get == nil {
		return c.check().unknown("this node uses a custom transport to reach the other members")
	}
	target := "/liveness"
	if c.isFailsafe {
		target = "/doctor?only=" + string(Access)
	}
	code, body, err := m.getFromPeer(ctx, c.peer, target)
	stranger, isStranger := errors.AsType[*identity.StrangerError](err)
	switch {
	case isStranger:
		return c.failed(nil, stranger.Error(),
			"restapi.connect_address of the other member must point to that member only")
	case err != nil && isTLSError(err):
		return c.failed(innermost(err), describe(innermost(err)), "")
	case errors.Is(err, errSlowPeer):
		return c.check().unknown("the agent of %s accepts connections, but does not answer in time", c.to)
	case err != nil:
		check := c.check().unknown("the agent of %s does not answer", c.to)
		check.PeerSilent = true
		return check
	case !c.isFailsafe:
	case code == http.StatusUnauthorized, code == http.StatusForbidden:
		return c.failed(nil, fmt.Sprintf("it rejects failsafe mode requests with status %d", code), "")
	case !isReport(body):
		return c.check().unknown("the agent of %s cannot tell whether it would accept commands", c.to)
	}
	return c.check().judged("")
}

// errSlowPeer is a timeout after the connection was established. The kernel does that even for an
// overloaded agent, and a firewall would have prevented it.
var errSlowPeer = errors.New("the peer is slow")

func (m *Member) getFromPeer(ctx context.Context, peer *dcs.Member, target string) (code int, body []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, firstTimeout)
	defer cancel()
	var isConnected atomic.Bool
	trace := &httptrace.ClientTrace{ConnectDone: func(network, _ string, err error) {
		if err == nil && strings.HasPrefix(network, "tcp") { // not the name server's UDP socket
			isConnected.Store(true)
		}
	}}
	code, body, err = m.Get(httptrace.WithClientTrace(ctx, trace), *peer, target)
	if errors.Is(err, context.DeadlineExceeded) && isConnected.Load() {
		err = errSlowPeer
	}
	return code, body, err
}

func isTLSError(err error) bool {
	return strings.Contains(err.Error(), "tls: ") || strings.Contains(err.Error(), "x509: ") ||
		errors.Is(err, http.ErrSchemeMismatch)
}

// innermost removes the method and the address from the error of a request.
func innermost(err error) error { return cmp.Or(errors.Unwrap(err), err) }

// isCertificateError reads the text too: a TLS alert and PostgreSQL's refusal have no type.
func isCertificateError(err error) bool {
	_, isRejected := errors.AsType[*tls.CertificateVerificationError](err)
	return isRejected || authority.IsOfAnotherSecret(err) || strings.Contains(err.Error(), "certificate")
}

// failed returns the check with its finding. err is nil if the connection itself has worked.
func (c contact) failed(err error, cause, remedy string) Check {
	f := contactFinding(c.name, c.from, []string{c.to}, cause)
	f.Remedy, f.Cause = cmp.Or(remedy, f.Remedy), catalog.CauseOther
	if err != nil && isCertificateError(err) {
		f.Cause = catalog.CauseCertificate
	}
	switch {
	case !c.isNeeded:
		f.Severity = finding.Info
	case c.peer == nil: // the cluster can still fail over, and may read an archive
		f.Severity = finding.Warning
	}
	return c.check().judged(cause, f)
}

func contactFinding(name Name, from string, to []string, cause string) finding.Finding {
	peers := strings.Join(to, ", ")
	switch name {
	case ReplicationLogin:
		return finding.Newf(finding.ReplicationLoginFails, from,
			"%s cannot log in to %s for replication: %s", from, peers, cause)
	case SlotSyncLogin:
		return finding.Newf(finding.SlotSyncLoginFails, from,
			"%s cannot log in to %s to synchronize failover slots: %s", from, peers, cause)
	case RewindLogin:
		return finding.Newf(finding.RewindLoginFails, from, "%s could not be rewound from %s: %s", from, peers, cause)
	default:
		return finding.Newf(finding.PeerAPIFails, from, "%s cannot use the REST API of %s: %s", from, peers, cause)
	}
}

// findingsOf collects the findings of checks. Peers that reject a member for the same reason share
// one.
func findingsOf(checks []Check) (all []finding.Finding) {
	failed := slices.DeleteFunc(slices.Clone(checks), func(c Check) bool { return len(c.Findings) == 0 })
	for i, c := range failed {
		if c.Peer == "" {
			for _, f := range c.Findings {
				// Each member reports the secrets of all others, and other checks find some
				// causes of ArchiveAccess too.
				isSame := func(o finding.Finding) bool { return o.Kind == f.Kind && o.Message == f.Message }
				if c.Name != Secrets && c.Name != ArchiveAccess || !slices.ContainsFunc(all, isSame) {
					all = append(all, f)
				}
			}
			continue
		}
		same := func(o Check) bool {
			return o.Name == c.Name && o.Member == c.Member && o.Detail == c.Detail &&
				o.Findings[0].Severity == c.Findings[0].Severity
		}
		if slices.ContainsFunc(failed[:i], same) {
			continue
		}
		var peers []string
		for _, o := range failed[i:] {
			if same(o) {
				peers = append(peers, o.Peer)
			}
		}
		f := c.Findings[0]
		f.Message = contactFinding(c.Name, c.Member, peers, c.Detail).Message
		all = append(all, f)
	}
	return all
}
