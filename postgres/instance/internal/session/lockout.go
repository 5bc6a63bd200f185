package session

import (
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/hba"
	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// New access rules, a new certificate or a new password may lock the agent out of its own server
// while its existing session continues. That would show only at the next restart, long after the
// change. So a rejection is reported until a login succeeds again.

// lockout records that the local server rejected the agent's last login.
type lockout struct {
	reason  string
	retryAt time.Time     // when to retry, unless another login happens first
	backoff time.Duration // the delay after that retry
}

// The bounds of the backoff between login retries. It grows because each attempt adds lines to the
// server's log, and it is reset by a reload.
const (
	minLoginRetry = 500 * time.Millisecond
	maxLoginRetry = 30 * time.Second
)

// recordLogin records the result of a login over all routes. A timeout, or an error from a server
// that accepts no clients at all, changes nothing.
func (d *LocalConn) recordLogin(err error) {
	before := d.lockout.Load()
	switch {
	case err == nil:
		if d.lockout.Swap(nil) != nil {
			d.Log.Info("the server accepts the agent's connections again")
		}
	case !Refused(&loginError{err}):
	case before == nil:
		message := "the server rejects the agent's connections"
		if hint := lockoutHint(err, d.Roles.Superuser.Username); hint != "" {
			message += " (hint: " + hint + ")"
		}
		d.Log.Warn(message, "error", err, "event", "lockout")
		d.lockout.Store(&lockout{err.Error(), time.Now().Add(minLoginRetry), minLoginRetry})
	default:
		d.lockout.CompareAndSwap(before, &lockout{err.Error(), before.retryAt, before.backoff})
	}
}

// lockoutHint says what would admit the agent, or "" if that is not known. The route that came
// furthest counts: one on which only the password was wrong needs no line in pg_hba.conf.
func lockoutHint(err error, user string) string {
	if !LockedOut(err) {
		return ""
	}
	var password, certificate, admitted bool
	for _, e := range eachRoute(err) {
		var invalid *tls.CertificateVerificationError
		var route *routeError
		code := sqlresult.Code(e)
		password = password || code == postgres.CodeInvalidPassword
		certificate = certificate || errors.As(e, &invalid)
		admitted = admitted ||
			code == postgres.CodeInvalidAuth && errors.As(e, &route) && strings.HasSuffix(route.line, " trust")
	}
	switch {
	case password:
		return "postgresql.authentication.superuser does not have the password of the role " + user +
			", that password has expired, or there is no such role"
	case admitted:
		return "pg_hba.conf allows the role " + user + ": does it exist, and may it log in?"
	case certificate:
		return "the server's certificate does not pass sslmode and sslrootcert of postgresql.authentication.superuser"
	}
	return "the agent needs a line in pg_hba.conf, such as: local all " + user + " peer"
}

// RecheckLogin makes the next login retry due now. Call it after a reload of the server.
func (d *LocalConn) RecheckLogin() {
	if l := d.lockout.Load(); l != nil {
		d.lockout.CompareAndSwap(l, &lockout{l.reason, time.Now(), minLoginRetry})
	}
}

// LockoutReason returns why the server rejects the agent, or "" if it does not.
func (d *LocalConn) LockoutReason() string {
	if l := d.lockout.Load(); l != nil {
		return l.reason
	}
	return ""
}

// RetryLoginIfDue checks in the background whether a lockout is over, once the backoff has passed.
func (d *LocalConn) RetryLoginIfDue() {
	l, now := d.lockout.Load(), time.Now()
	if l == nil || now.Before(l.retryAt) ||
		!d.lockout.CompareAndSwap(l, &lockout{l.reason, now.Add(l.backoff), min(2*l.backoff, maxLoginRetry)}) {
		return
	}
	d.CheckLogin()
}

// CheckLogin logs in once, in the background. LockoutReason then has the result.
func (d *LocalConn) CheckLogin() {
	d.Life.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, ShortTimeout)
		defer cancel()
		if conn, err := d.Connect(ctx, ShortTimeout); err == nil {
			sqlresult.Close(conn)
		}
	})
}

// routeError is why a login over one route failed.
type routeError struct {
	route            route
	err              error
	line             string // the deciding line of pg_hba.conf; empty if none or unknown
	maybeOtherServer bool   // the response may come from another server
}

func (r *routeError) Unwrap() error {
	if r.maybeOtherServer {
		return nil
	}
	return r.err
}

// Error omits the driver's wrapping text, which would repeat the route.
func (r *routeError) Error() string {
	why := r.err
	var answer *postgres.ServerError
	var certificate *tls.CertificateVerificationError
	switch {
	case errors.As(r.err, &answer):
		why = answer
	case errors.As(r.err, &certificate):
		why = certificate
	}
	text := r.route.String() + ": " + strings.Join(strings.Fields(why.Error()), " ")
	if r.line != "" {
		text += " (" + r.line + ")"
	}
	return text
}

// routeErrors holds the errors of all routes, and prints them on one line.
type routeErrors []error

func (r routeErrors) Error() string {
	var all []string
	for _, err := range r {
		all = append(all, strings.Join(strings.Fields(err.Error()), " "))
	}
	return strings.Join(all, "; ")
}

func (r routeErrors) Unwrap() []error { return r }

// eachRoute splits the error of a login into those of its routes.
func eachRoute(err error) routeErrors {
	var all routeErrors
	if !errors.As(err, &all) {
		return routeErrors{err}
	}
	return all
}

// isRouteIndependent reports whether every route would get this error, because it concerns the
// server and not the client or its address.
func isRouteIndependent(err error) bool {
	switch sqlresult.Code(err) {
	case "", postgres.CodeInvalidAuth, postgres.CodeInvalidPassword:
		return false
	}
	return true
}

// LockedOut reports whether pg_hba.conf, the password or the server's certificate kept the agent
// out. It is false if a route timed out, because that route may work.
func LockedOut(err error) bool {
	found := false
	for _, e := range eachRoute(err) {
		code := sqlresult.Code(e)
		var certificate *tls.CertificateVerificationError
		var late interface{ Timeout() bool }
		switch {
		case code == postgres.CodeInvalidAuth || code == postgres.CodeInvalidPassword || errors.As(e, &certificate):
			found = true
		case errors.As(e, &late) && late.Timeout():
			return false
		}
	}
	return found
}

// explainLogin says why the superuser's login over w failed, and which line of pg_hba.conf decided
// it.
func (d *LocalConn) explainLogin(w route, err error) *routeError {
	r := &routeError{route: w, err: err, maybeOtherServer: w.isIndirect && !d.isVerified(w)}
	if code := sqlresult.Code(err); code != postgres.CodeInvalidAuth && code != postgres.CodeInvalidPassword {
		return r
	}
	path, tls := d.Rules.LoginRules()
	rules, readErr := hba.Read(path, d.Roles.Major())
	if readErr != nil {
		return r
	}
	l := login{
		user:     d.Roles.Superuser.Username,
		database: d.Roles.Database,
		from:     w.host,
		tls:      tls && d.Roles.Superuser.Options["sslmode"] != "disable",
	}
	r.line = l.matchingRule(rules)
	return r
}
