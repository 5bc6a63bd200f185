package pgmodel

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Times of a stop, as of the real executor.
const (
	outsiderPatience = 500 * time.Millisecond // what a client that does not read is given
	archiveStep      = time.Second            // how long a try to archive what is left takes at most
)

// PartingTime is how long WAL senders that are not waited for may run after the last checkpoint.
const PartingTime = time.Second

func (j *Job) stop() {
	s, pid, due := j.s, j.s.pid, j.task.By
	if pid == 0 {
		s.Sweep()
		j.after(time.Millisecond, 10*time.Millisecond, func() { j.done(postgres.Outcome{}) })
		return
	}
	if once := 1; j.task.Leftovers && j.fails(&once, 10*time.Millisecond, "a server was started meanwhile") {
		return
	}
	if s.Faults.Hang && s.Faults.Stops > 0 && !due.IsZero() && j.task.Stop != postgres.StopImmediate {
		s.Faults.Stops--
		j.by.At(due, func() { s.quit(pid); j.done(postgres.Outcome{}) })
		return
	}
	if due.IsZero() && j.fails(&s.Faults.Stops, 2*time.Second, "the server does not stop") {
		return
	}
	if j.task.Stop == postgres.StopImmediate {
		j.after(5*time.Millisecond, 50*time.Millisecond, func() { s.Kill(); j.done(postgres.Outcome{}) })
		return
	}
	if !due.IsZero() {
		j.by.At(due, func() {
			if s.pid == pid {
				s.Kill()
				j.done(postgres.Outcome{})
			}
		})
	}
	j.signal(pid)
}

// signal tells the postmaster to stop, after a checkpoint if that was asked for.
func (j *Job) signal(pid int) {
	least := time.Millisecond
	if j.task.Checkpoint {
		least = 20*time.Millisecond + j.s.Faults.Checkpoint/4
	}
	told := false
	j.after(least, 4*least, func() { told = true; j.signalled(pid) })
	if j.task.Checkpoint {
		j.ifGone(func() {
			if !told { // it died while it made its checkpoint; a server that was told to stop ends otherwise
				j.signalled(pid)
			}
		})
	}
}

// signalled is the moment in which the clients end; the rest happens whether the caller lives or
// not.
func (j *Job) signalled(pid int) {
	s := j.s
	switch {
	case j.over:
		return
	case s.pid != pid:
		j.done(postgres.Outcome{}) // it died while it made its checkpoint
		return
	case j.task.Checkpoint && j.startsAnew():
		j.after(20*time.Millisecond, 200*time.Millisecond, func() { j.signalled(pid) })
		return
	case !s.ready:
		s.Kill() // a server that starts ends at once
		j.done(postgres.Outcome{})
		return
	}
	s.stopping, j.cancel = true, nil
	j.by.Reached(postgres.Phase{Name: postgres.PhaseSignalled})
	var ended postgres.Outcome
	j.ifGone(func() { j.done(ended) })
	j.letOutsidersGo()
	s.lastCheckpoint(func() {
		ended = postgres.Outcome{Clean: true, End: s.shutDown()}
		j.drain(pid, ended.End)
	})
}

// lastCheckpoint calls done when the shutdown checkpoint is due to end, unless the server has died.
// pg_control of a primary says "shutting down" meanwhile.
func (s *Server) lastCheckpoint(done func()) {
	pid := s.pid
	if s.state == postgres.ControlInProduction && !s.inRecovery && !s.Faults.HungClient {
		s.state = postgres.ControlShuttingDown
	}
	takes := s.host.Between(20*time.Millisecond, 400*time.Millisecond) + s.Faults.Slow + s.Faults.LastCheckpoint
	s.host.Later(takes, s.unheld(func() {
		if s.pid == pid {
			done()
		}
	}))
}

// drain is what follows the last checkpoint. A caller who cancels now ends it, after the time that
// WAL senders are given.
func (j *Job) drain(pid int, end postgres.LSN) {
	s := j.s
	j.by.Reached(postgres.Phase{Name: postgres.PhaseShutDown, LSN: end})
	j.cancel = func() { j.by.At(s.host.Now().Add(PartingTime), func() { s.quit(pid) }) }
	s.host.Later(s.host.Between(5*time.Millisecond, 300*time.Millisecond), func() {
		if s.pid == pid {
			s.drain()
			s.part(pid)
		}
	})
}

// startsAnew reports whether the last checkpoint before a stop has to wait: for the server, and
// then for a standby that streams from it.
func (j *Job) startsAnew() bool {
	s, now := j.s, j.s.host.Now()
	switch {
	case s.anew && j.wait.IsZero():
		j.wait = now.Add(10 * time.Second)
	case s.anew:
	case j.wait.IsZero() || s.feeds():
		return false
	default:
		if soon := s.readyAt.Add(3 * time.Second); soon.Before(j.wait) {
			j.wait = soon
		}
	}
	return now.Before(j.wait)
}

// unheld does f when no client that does not read stands in the way of the last checkpoint.
func (s *Server) unheld(f func()) func() {
	return func() {
		if s.Faults.HungClient {
			s.held = f
			return
		}
		f()
	}
}

// Release ends the WAL sender of the client that does not read.
func (s *Server) Release() {
	if f := s.held; f != nil {
		s.held = nil
		f()
	}
}

// letOutsidersGo is what the executor does with such a client, if the caller lives, until the
// server is down.
func (j *Job) letOutsidersGo() {
	if j.task.Patience == 0 {
		return
	}
	j.at(j.s.host.Now().Add(outsiderPatience), func() {
		j.s.Release()
		j.letOutsidersGo()
	})
}

// part lets the archiver of a server that has shut down work on, and ends the postmaster.
func (s *Server) part(pid int) {
	s.archives, s.backlogEnds = s.Faults.Backlog > 0, s.host.Now().Add(s.Faults.Backlog)
	s.host.Later(s.Faults.Backlog, func() { s.quit(pid) })
}

// quit ends the postmaster if it is still the same.
func (s *Server) quit(pid int) {
	if s.pid == pid {
		s.Kill()
	}
}

// archive hands what a stopped server has left to the archive.
func (j *Job) archive() {
	s := j.s
	s.tried = true
	step := min(s.unarchived, archiveStep)
	j.after(step, step+10*time.Millisecond, func() {
		if s.unarchived -= step; s.unarchived > 0 {
			j.archive()
			return
		}
		s.unarchived = 0
		j.done(postgres.Outcome{})
	})
}

// keepsArchive holds callers to try to archive what a primary has left before that may get lost.
func (s *Server) keepsArchive(lost bool, how string) {
	if lost && s.unarchived > 0 && !s.tried {
		s.set.Broken("%s is %s, and nobody has tried to archive what it had left", s.host.Name(), how)
	}
	if lost {
		s.unarchived = 0
	}
}
