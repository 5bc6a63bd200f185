package instance

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// loginCheckDelay lets the clients that have waited for the opening log in before the agent does.
const loginCheckDelay = 250 * time.Millisecond

// open carries out TaskOpen. It puts the real pg_hba.conf in place and waits until the server has
// loaded it.
func (i *Instance) open(ctx context.Context) error {
	r := i.server.Running()
	if r == nil {
		return errors.New("the server is not running")
	}
	if !i.conf.Closed() {
		return nil
	}
	query := i.observer.Borrow(r) // clients are waiting
	before, err := configLoadTime(ctx, query)
	if err != nil {
		return err
	}
	closeAgain := i.conf.CloseAccess
	if i.conf.Held() {
		closeAgain = i.conf.Hold
	}
	i.adoptedCheckMu.Lock()
	i.needsAdoptedConfigCheck.Store(false)
	i.adoptedCheckMu.Unlock()
	if err := i.conf.BeginOpening(); err != nil {
		return errors.Join(err, closeAgain())
	}
	// With an invalid file the server would keep rejecting clients, while it counts as open.
	switch problem, err := conf.HBAProblem(ctx, query); {
	case ctx.Err() != nil:
		return errors.Join(context.Cause(ctx), closeAgain())
	case err != nil:
		return errors.Join(fmt.Errorf("check pg_hba.conf: %w", err), closeAgain())
	case problem != "":
		return i.openWithAcceptedHBA(ctx, problem, closeAgain)
	}
	if err := i.conf.EnableArchiving(); err != nil {
		return errors.Join(err, closeAgain())
	}
	i.conf.SetOpen() // from here on clients may be admitted, even if a later step fails
	if err := r.Signal(unix.SIGHUP); err != nil {
		return err
	}
	i.conf.EndOpening()
	if err := awaitReload(ctx, r, query, before); err != nil {
		return err
	}
	i.conf.DropSaved()
	i.conf.BackUpConf()
	i.life.Go(func(ctx context.Context) {
		if (&proc.Backoff{Next: loginCheckDelay}).Wait(ctx, r.Ended) {
			i.localConn.CheckLogin() // the real rules may exclude the agent, whose session is older
		}
	})
	i.log.Info("the server now accepts client connections", "hba", filepath.Base(i.conf.HBAPath()))
	return nil
}

// openWithAcceptedHBA opens the server with its previous rules, as a reload would keep them. A typo
// must not cost the primary after a crash.
func (i *Instance) openWithAcceptedHBA(ctx context.Context, problem string, closeAgain func() error) error {
	hasOthers, err := false, closeAgain()
	if err == nil {
		hasOthers, err = i.conf.RejectHBA(problem)
	}
	if err != nil || !hasOthers {
		return errors.Join(fmt.Errorf("pg_hba.conf has an error: %s", problem), err)
	}
	return i.open(ctx)
}
