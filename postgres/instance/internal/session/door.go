package session

import (
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/server/answer"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/hba"
)

// New access rules, a new certificate or another password may keep the agent out of its own server
// while the session that it has goes on. That would show when it is started again, and nobody
// thinks of the change any more. So a refusal is shown until the agent is let in again.

// lockout is how the last login of the agent at its own server was refused.
type lockout struct {
	why   string
	again time.Time     // when to try again, while nothing else does
	pause time.Duration // after that
}

// How long a lockout is believed: ever longer, as each try is a line or more in the server's log,
// and anew from the shortest when the server was reloaded.
const (
	knockFirst = 500 * time.Millisecond
	knockLast  = 30 * time.Second
)

// noteLogin remembers what became of a login by all ways. Silence, and what a server says that lets
// nobody in, change nothing.
func (d *Door) noteLogin(err error) {
	before := d.lockout.Load()
	switch {
	case err == nil:
		if d.lockout.Swap(nil) != nil {
			d.Log.Info("the server accepts the agent's connections again")
		}
	case !Refused(&loginError{err}):
	case before == nil:
		hint := ""
		if LockedOut(err) {
			hint = " (hint: the agent needs a line of pg_hba.conf, such as: local all " + d.Roles.Superuser.Username + " peer)"
		}
		d.Log.Warn("the server rejects the agent's connections"+hint, "error", err, "event", "lockout")
		d.lockout.Store(&lockout{err.Error(), time.Now().Add(knockFirst), knockFirst})
	default:
		d.lockout.CompareAndSwap(before, &lockout{err.Error(), before.again, before.pause})
	}
}

// KnockSoon is called when the server was told to read its configuration.
func (d *Door) KnockSoon() {
	if l := d.lockout.Load(); l != nil {
		d.lockout.CompareAndSwap(l, &lockout{l.why, time.Now(), knockFirst})
	}
}

// KeptOut returns why the server rejects the agent, or "" if it does not.
func (d *Door) KeptOut() string {
	if l := d.lockout.Load(); l != nil {
		return l.why
	}
	return ""
}

// Knock periodically checks whether a lockout is over. It does not wait for the result.
func (d *Door) Knock() {
	l, now := d.lockout.Load(), time.Now()
	if l == nil || now.Before(l.again) || !d.lockout.CompareAndSwap(l, &lockout{l.why, now.Add(l.pause), min(2*l.pause, knockLast)}) {
		return
	}
	d.Life.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, Short)
		defer cancel()
		if conn, err := d.Connect(ctx, Short); err == nil {
			answer.Close(conn)
		}
	})
}

// refusal is why one way is closed.
type refusal struct {
	way      way
	err      error
	line     string // of pg_hba.conf, that has decided it; "": none, or it is not known
	stranger bool   // it may be another server's answer, and tells nothing of ours
}

func (r *refusal) Unwrap() error {
	if r.stranger {
		return nil
	}
	return r.err
}

// Error leaves out what the driver says around the reason, as it is about the way once more.
func (r *refusal) Error() string {
	why := r.err
	var answer *postgres.ServerError
	var certificate *tls.CertificateVerificationError
	switch {
	case errors.As(r.err, &answer):
		why = answer
	case errors.As(r.err, &certificate):
		why = certificate
	}
	text := r.way.String() + ": " + strings.Join(strings.Fields(why.Error()), " ")
	if r.line != "" {
		text += " (" + r.line + ")"
	}
	return text
}

// refusals are the errors of all ways, in one line.
type refusals []error

func (r refusals) Error() string {
	var all []string
	for _, err := range r {
		all = append(all, strings.Join(strings.Fields(err.Error()), " "))
	}
	return strings.Join(all, "; ")
}

func (r refusals) Unwrap() []error { return r }

// sameEverywhere reports whether the server would give this answer to each way in: it concerns the
// server, and not who asks from where.
func sameEverywhere(err error) bool {
	switch answer.Code(err) {
	case "", postgres.CodeInvalidAuth, postgres.CodeInvalidPassword:
		return false
	}
	return true
}

// LockedOut reports whether pg_hba.conf, the password or the server's certificate kept the agent
// out. A way that did not answer in time may be open.
func LockedOut(err error) bool {
	var all refusals
	if !errors.As(err, &all) {
		all = refusals{err}
	}
	found := false
	for _, e := range all {
		code := answer.Code(e)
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

// explainLogin says why the superuser was not let in by w, and which line of pg_hba.conf has
// decided it.
func (d *Door) explainLogin(w way, err error) *refusal {
	r := &refusal{way: w, err: err, stranger: w.far && !d.proven(w)}
	if code := answer.Code(err); code != postgres.CodeInvalidAuth && code != postgres.CodeInvalidPassword {
		return r
	}
	path, tls := d.Rules.LoginRules()
	rules, readErr := hba.Read(path, d.Roles.Major)
	if readErr != nil {
		return r
	}
	l := login{user: d.Roles.Superuser.Username, database: d.Roles.Database, from: w.host, tls: tls && d.Roles.Superuser.Options["sslmode"] != "disable"}
	r.line = l.decidedBy(rules)
	return r
}
