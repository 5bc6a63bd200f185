package instance

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/server/answer"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// open carries out TaskOpen: the real pg_hba.conf is put in place, and the server is seen to have
// taken it.
func (i *Instance) open(ctx context.Context) error {
	r := i.server.Running()
	if r == nil {
		return errors.New("the server is not running")
	}
	if !i.conf.Closed() {
		return nil
	}
	conn, err := i.door.Connect(ctx, session.Short) // one for both questions: clients are waiting
	if err != nil {
		return err
	}
	defer answer.Close(conn)
	before, err := loadTime(ctx, conn.Query)
	if err != nil {
		return err
	}
	shut := i.conf.CloseAccess
	if i.conf.Held() {
		shut = i.conf.Hold
	}
	i.adopted.Store(false)
	if err := i.conf.BeginOpening(); err != nil {
		return err
	}
	if problem, err := conf.HBAProblem(ctx, conn.Query); err == nil && problem != "" {
		// the server would keep the rules that it has
		return errors.Join(fmt.Errorf("pg_hba.conf has an error: %s", problem), shut())
	}
	if err := i.conf.Archive(); err != nil {
		return errors.Join(err, shut())
	}
	i.conf.SetOpen() // from here on somebody may be let in, whatever else fails
	if err := r.Signal(unix.SIGHUP); err != nil {
		return err
	}
	i.conf.EndOpening()
	if err := i.awaitReload(ctx, r, before); err != nil {
		return err
	}
	i.conf.DropSaved()
	i.conf.BackUpConf()
	i.log.Info("opened the server for clients", "hba", filepath.Base(i.conf.HBAPath()))
	return nil
}
