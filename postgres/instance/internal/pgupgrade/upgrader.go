package pgupgrade

import (
	"cmp"
	"fmt"
	"log/slog"
	"runtime"
	"strconv"
	"sync"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Upgrader upgrades the data of one member. Its methods may be called from several goroutines.
// Those that change files wait for each other.
type Upgrader struct {
	Data      *datadir.Dir // the member's own
	Conf      *conf.Files
	Roles     *session.Roles
	LocalConn *session.LocalConn
	Log       *slog.Logger

	changing sync.Mutex
}

// Local reads how far an upgrade has come.
func (u *Upgrader) Local() (upgrade.Local, error) {
	r, err := u.workspace().read()
	return r.Local, err
}

// NewPath names the new directory.
func (u *Upgrader) NewPath() string { return u.workspace().file(newFolder) }

// job is one check or conversion.
type job struct {
	*Upgrader
	workspace
	upgrade.Request
	from     int
	programs *program.Set // of the new version
	socket   string       // the folder of the private servers' sockets
	progress func(string)
}

func (u *Upgrader) newJob(r upgrade.Request, step func(string)) (*job, error) {
	if !restore.IsPlainName(r.ID) {
		return nil, fmt.Errorf("%q is not a valid ID for an upgrade", r.ID)
	}
	if state, problem := u.Data.Condition(); state != postgres.DataDirReady {
		return nil, fmt.Errorf("the data directory is %s: %s", state, cmp.Or(problem, u.Data.Path))
	}
	return &job{Upgrader: u, workspace: u.workspace(), Request: r, from: u.Data.Major(), progress: step}, nil
}

// step reports what the job is doing.
func (j *job) step(text string) {
	j.Log.Info("upgrade: "+text, "id", j.ID)
	if j.progress != nil {
		j.progress(text)
	}
}

// findPrograms looks for the new version.
func (j *job) findPrograms() error {
	folder, err := j.Data.Programs.Find(j.Major)
	j.programs = &program.Set{Dir: folder, Names: j.Data.Programs.Names, Log: j.Log}
	return err
}

// jobs is how many databases or tables a program works on at once.
func jobs() string { return "--jobs=" + strconv.Itoa(min(runtime.NumCPU(), 8)) }
