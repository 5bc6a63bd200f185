package instance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/observe"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Configure applies the settings s. If the server runs, files that differ are written and it is
// reloaded; Observe then reports what needs a restart. Otherwise the next start writes them.
func (i *Instance) Configure(ctx context.Context, s postgres.Settings) error {
	_, err := i.Reconfigure(ctx, s)
	return err
}

// Reconfigure is Configure, and reports whether the server was reloaded.
func (i *Instance) Reconfigure(ctx context.Context, s postgres.Settings) (reloaded bool, err error) {
	i.conf.Set(s)
	i.archiver.Resume()
	r := i.server.Running()
	if r == nil {
		return false, nil
	}
	if err := i.checkAdoptedConfig(ctx); err != nil {
		return false, fmt.Errorf("configure: %w", err)
	}
	changed, err := i.conf.Adapt(ctx)
	if err != nil {
		return false, fmt.Errorf("configure: %w", err)
	}
	if changed = i.needsReload.Swap(false) || changed; changed {
		if err := i.reload(ctx, r); err != nil {
			i.needsReload.Store(true)
			return false, fmt.Errorf("configure: %w", err)
		}
		i.conf.BackUpConf()
	}
	return changed, nil
}

// checkAdoptedConfig checks, once, whether an adopted server has loaded the files that an earlier
// agent wrote. That agent may have died before the reload.
func (i *Instance) checkAdoptedConfig(ctx context.Context) error {
	if !i.needsAdoptedConfigCheck.Load() {
		return nil
	}
	answer, err := i.tryConfigLoadTime(ctx)
	if err != nil {
		i.needsReload.Store(true) // it may be promoted before it can be asked (safety 3.10)
		return nil                // the next Configure retries
	}
	seconds, err := strconv.ParseFloat(answer, 64)
	if err != nil {
		return fmt.Errorf("query the server's configuration load time: %w", err)
	}
	i.adoptedCheckMu.Lock()
	defer i.adoptedCheckMu.Unlock()
	if !i.needsAdoptedConfigCheck.CompareAndSwap(true, false) { // this agent is opening the server
		return nil
	}
	needsReload, err := i.conf.NeedsReload(time.UnixMicro(int64(seconds * 1e6)))
	if err != nil {
		i.needsAdoptedConfigCheck.Store(true)
		return err
	}
	if needsReload {
		i.log.Info("reloading the server: it has not read its latest configuration")
		i.needsReload.Store(true)
	}
	return nil
}

// ReloadNext makes the next Configure reload the server even if its files are the same: what they
// name, such as a renewed certificate, may have changed. The next start also retries settings that
// made an earlier start fail.
func (i *Instance) ReloadNext() {
	i.needsReload.Store(true)
	i.conf.RetryRejected()
}

// reload sends SIGHUP and waits until the postmaster has read its files. Only a new session shows
// that, because it inherits the postmaster's load time. If the server cannot be queried, reload
// does not wait. Nor does it once the agent stops the server: the next start reads the files.
func (i *Instance) reload(ctx context.Context, r *process.Run) error {
	before, err := i.tryConfigLoadTime(ctx)
	if err != nil {
		defer i.localConn.RecheckLogin()
		return r.Signal(unix.SIGHUP)
	}
	if err := r.Signal(unix.SIGHUP); err != nil {
		return err
	}
	if err := awaitReload(ctx, r, i.localConn.Query, before); err != nil && !r.StopRequested() {
		return err
	}
	return nil
}

// awaitReload waits until the load time differs from before. It also returns if the agent is locked
// out, which proves that the server has loaded a new pg_hba.conf.
func awaitReload(ctx context.Context, r *process.Run, query conf.QueryFunc, before string) error {
	poll := proc.Backoff{Next: 2 * time.Millisecond, Limit: 50 * time.Millisecond}
	var lastErr error
	nextCheck := time.Now().Add(time.Second)
	for poll.Wait(ctx, r.Ended) && !r.StopRequested() {
		now, err := configLoadTime(ctx, query)
		if err == nil && now != before {
			return nil
		}
		if session.LockedOut(err) {
			return nil
		}
		if lastErr = err; err == nil && time.Now().After(nextCheck) {
			// Without an answer, the wait ends by its timeout.
			if why, _ := conf.FileError(ctx, query); why != "" {
				return errors.New(why + " (hint: correct that file; failover and synchronous replication depend " +
					"on reloads)")
			}
			nextCheck = time.Now().Add(time.Second)
		}
	}
	if lastErr != nil {
		return fmt.Errorf("reload: %w", lastErr)
	}
	return fmt.Errorf("reload: the server has not read its configuration: %w",
		cmp.Or(context.Cause(ctx), errors.New("it was stopped")))
}

// tryConfigLoadTime gives up early, because the reload that follows may repair logins that hang.
// It does not wait again right afterwards, because a promotion needs several reloads within a ttl.
func (i *Instance) tryConfigLoadTime(ctx context.Context) (string, error) {
	if at := i.loginHungAt.Load(); at != nil && time.Since(*at) < session.OptionalLoginTimeout {
		return "", errLoginHangs
	}
	ctx, cancel := context.WithTimeoutCause(ctx, session.OptionalLoginTimeout, errLoginHangs)
	defer cancel()
	answer, err := configLoadTime(ctx, i.queryUnlessLocked)
	if err != nil && errors.Is(context.Cause(ctx), errLoginHangs) {
		i.loginHungAt.Store(new(time.Now()))
	}
	return answer, err
}

var errLoginHangs = errors.New("a login has got no answer")

// queryUnlessLocked does not try a login that is known to block: a promotion may be waiting.
func (i *Instance) queryUnlessLocked(ctx context.Context, query string) ([][]*string, error) {
	if i.observer.IsLocked() {
		return nil, observe.ErrLocked
	}
	return i.localConn.Query(ctx, query)
}

// configLoadTime queries when the configuration was read: by the postmaster, if the session is new.
// An older session reads it on the postmaster's signal. From then on, the postmaster accepts no
// connection before it has loaded pg_hba.conf too.
func configLoadTime(ctx context.Context, query conf.QueryFunc) (string, error) {
	rows, err := query(ctx, "SELECT extract(epoch FROM pg_conf_load_time())")
	if err != nil {
		return "", err
	}
	r := &sqlresult.Row{Cols: rows[0]}
	return r.Text(), nil
}

// Parameters compares the active settings of the running server with the configured ones.
func (i *Instance) Parameters(ctx context.Context) ([]postgres.Parameter, error) {
	return i.conf.Parameters(ctx)
}
