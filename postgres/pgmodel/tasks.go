package pgmodel

import (
	"errors"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Job is a task in progress. It continues if its caller dies, as far as a real one's child
// processes would.
type Job struct {
	s      *Server
	caller Caller
	task   postgres.Task
	isDone bool
	cancel func() // nil once it is too late to cancel
}

// Run begins a task.
func (s *Server) Run(by Caller, t postgres.Task) *Job {
	j := &Job{s: s, caller: by, task: t}
	j.cancel = func() { j.fail(errors.New("cancelled")) }
	switch t.Kind {
	case postgres.TaskBootstrap:
		j.bootstrap()
	case postgres.TaskOpen:
		j.after(2*time.Millisecond, 50*time.Millisecond, func() {
			s.closed, s.isHeld = false, false
			j.done(postgres.Outcome{})
		})
	case postgres.TaskClone:
		j.clone()
	case postgres.TaskStart:
		j.start()
	case postgres.TaskStop:
		j.stop()
	case postgres.TaskPromote:
		j.promote()
	case postgres.TaskFollow:
		j.follow()
	case postgres.TaskLineage:
		j.lineage()
	case postgres.TaskRecover:
		j.recover()
	case postgres.TaskRewind:
		j.rewind()
	case postgres.TaskWipe:
		j.wipe()
	case postgres.TaskSkipArchive:
		j.skipArchive()
	case postgres.TaskFetchWAL:
		j.fetchWAL()
	case postgres.TaskEndSender:
		j.endSender()
	case postgres.TaskCheckName:
		j.checkName()
	case postgres.TaskSwitch:
		j.switchData()
	case postgres.TaskUpgrade:
		j.upgrade()
	case postgres.TaskMark:
		j.after(time.Millisecond, 10*time.Millisecond, func() { s.replaced = t.Replaced; j.done(postgres.Outcome{}) })
	case postgres.TaskArchive:
		j.archive()
	case postgres.TaskCheckpoint:
		j.checkpoint()
	}
	return j
}

// Cancel ends the task if that is still possible.
func (j *Job) Cancel() {
	if !j.isDone && j.cancel != nil {
		j.cancel()
	}
}

// at runs f at t, unless the job is over or its caller is dead by then. If the caller is frozen, f
// runs when it resumes.
func (j *Job) at(t time.Time, f func()) {
	j.caller.At(t, func() {
		if !j.isDone {
			f()
		}
	})
}

// after is like at, with a random delay between least and most.
func (j *Job) after(least, most time.Duration, f func()) {
	j.at(j.s.host.Now().Add(j.s.host.Between(least, most)), f)
}

// onPostmasterExit runs f as soon as the postmaster has ended for any reason, unless the job is
// over.
func (j *Job) onPostmasterExit(f func()) {
	j.s.onExit = append(j.s.onExit, func() {
		if !j.isDone {
			f()
		}
	})
}

func (j *Job) done(o postgres.Outcome) { j.finish(o, nil) }
func (j *Job) fail(err error)          { j.finish(postgres.Outcome{}, err) }

// finish ends the job, by failure if err is not nil.
func (j *Job) finish(o postgres.Outcome, err error) {
	if j.isDone {
		return
	}
	j.isDone = true
	if err == nil && j.task.Kind == postgres.TaskStop && j.s.BeingKilled() {
		err = errUnkillable
	}
	if err != nil {
		o = postgres.Outcome{}
	}
	j.caller.Done(o, err)
}

// injectFailure makes the task fail after a delay if *left is not zero, and counts *left down. It
// reports whether it did.
func (j *Job) injectFailure(left *int, after time.Duration, why string) bool {
	if *left == 0 {
		return false
	}
	*left--
	j.after(10*time.Millisecond, after, func() { j.fail(errors.New(why)) })
	return true
}

// source is the upstream's server, if it can be reached.
func (j *Job) source() *Server {
	if j.task.Upstream == nil {
		return nil
	}
	up := j.s.set.server(j.task.Upstream.Host)
	if up == nil || !j.s.host.Reaches(up.host.Name()) || up.host.Frozen() {
		return nil
	}
	return up
}

func (j *Job) checkpoint() {
	s := j.s
	j.onPostmasterExit(func() { j.fail(errors.New("the server closed the connection")) })
	j.after(10*time.Millisecond+s.Faults.Checkpoint/4, 300*time.Millisecond+s.Faults.Checkpoint, func() {
		j.afterCheckpoint(func() { j.finish(postgres.Outcome{}, s.checkpointNow()) })
	})
}

func (j *Job) bootstrap() {
	s := j.s
	if s.dir != postgres.DataDirEmpty {
		j.fail(errors.New("the data directory is not empty"))
		return
	}
	s.dir, s.unfinished = postgres.DataDirUnfinished, postgres.TaskBootstrap
	j.after(500*time.Millisecond, 3*time.Second, func() {
		s.bootstrap()
		j.done(postgres.Outcome{SystemID: s.sysid})
	})
}

// wipe leaves an unfinished data directory until it ends, as a clone does. A rename is atomic.
func (j *Job) wipe() {
	s := j.s
	j.checkArchiveAttempted(!j.task.Rename, "wiped")
	if !j.task.Rename && s.dir == postgres.DataDirReady {
		s.dir, s.unfinished = postgres.DataDirUnfinished, postgres.TaskWipe
	}
	j.after(10*time.Millisecond, 100*time.Millisecond, func() { s.wipe(); j.done(postgres.Outcome{}) })
}

func (j *Job) clone() {
	s := j.s
	if s.dir == postgres.DataDirReady {
		j.fail(errors.New("the data directory holds a whole cluster, and is not overwritten"))
		return
	}
	if j.failsOnFullDisk() {
		return
	}
	s.wipe()
	s.dir, s.unfinished = postgres.DataDirUnfinished, postgres.TaskClone
	j.after(500*time.Millisecond, 5*time.Second+s.Faults.Slow, func() {
		if up := j.source(); up == nil {
			j.fail(errors.New("no route to the source"))
		} else {
			j.finish(postgres.Outcome{}, s.clone(up))
		}
	})
}

func (j *Job) start() {
	s := j.s
	if s.pid != 0 {
		j.fail(errors.New("a postmaster runs already"))
		return
	}
	if j.injectFailure(&s.Faults.Starts, time.Second, "could not start") || j.failsOnFullDisk() {
		return
	}
	s.Sweep()
	s.primaryLost = false
	j.checkArchiveAttempted(j.task.Upstream != nil, "started as a standby")
	s.isHeld = j.task.Closed || j.task.Synchronous && s.sync.written == ""
	err := s.start(j.task.AsPrimary, j.task.Upstream, j.task.Newest)
	pid := s.pid
	if pid == 0 {
		j.fail(err)
		return
	}
	s.recovery.withoutArchive, s.recovery.archiveAtPromotion = j.task.WithoutArchive, j.task.ArchiveAtPromotion
	if j.task.AsPrimary && !j.caller.Guard(pid) {
		s.Kill()
		j.fail(errors.New("the guard does not take the server"))
		return
	}
	j.caller.Reached(postgres.Phase{Name: postgres.PhaseStarting})
	j.cancel = func() {
		if s.pid == pid && !s.ready {
			s.Kill()
		}
		j.fail(errors.New("cancelled"))
	}
	j.onPostmasterExit(func() { j.fail(errors.New("the postmaster ended")) })
	takes := s.host.Between(30*time.Millisecond, 800*time.Millisecond) + s.Faults.Slow
	s.host.Later(takes, func() { j.completeStart(pid, err) })
}

// completeStart is the postmaster going on by itself, whatever has happened to the caller. err says
// why its WAL cannot be replayed.
func (j *Job) completeStart(pid int, err error) {
	switch s := j.s; {
	case s.pid != pid || s.stopping:
		j.fail(errors.New("the postmaster ended"))
	case s.Faults.HungDisk:
		s.whenOver(&s.Faults.HungDisk, func() { j.completeStart(pid, err) })
	case err != nil:
		s.Kill()
		j.fail(err)
	case j.task.AsPrimary:
		s.finishStart(true)
		j.done(postgres.Outcome{})
	default:
		j.recoverAsStandby(pid)
	}
}

// recoverAsStandby ends the start of a standby when the archive has answered and the data are
// consistent.
func (j *Job) recoverAsStandby(pid int) {
	s := j.s
	switch {
	case s.pid != pid || s.stopping:
	case s.Faults.HungArchive && !s.recovery.withoutArchive:
		s.host.Later(100*time.Millisecond, func() { j.recoverAsStandby(pid) })
	default:
		s.enterRecovery()
		s.onConsistent = func() {
			if s.Faults.Overflow {
				s.awaitSnapshot()
			} else {
				s.finishStart(false)
			}
			j.done(postgres.Outcome{})
		}
		s.openIfConsistent()
	}
}

func (j *Job) promote() {
	s, pid := j.s, j.s.pid
	if s.Faults.PrePromotes > 0 {
		s.Faults.PrePromotes--
		j.after(time.Millisecond, 100*time.Millisecond, func() { j.fail(postgres.ErrRefused) })
		return
	}
	if j.injectFailure(&s.Faults.Promotes, 500*time.Millisecond, "could not promote") {
		return
	}
	j.after(time.Millisecond, 10*time.Millisecond, func() {
		if err := s.checkReached(j.task.End); err != nil {
			j.fail(err)
			return
		}
		s.promoteRequestedPID = pid
		s.recovery.withoutArchive = s.recovery.withoutArchive && s.upstream == "" && !s.recovery.archiveAtPromotion
		j.caller.Reached(postgres.Phase{Name: postgres.PhaseSignalled})
		j.onPostmasterExit(func() { j.fail(errors.New("the server ended before it was promoted")) })
		delay := s.host.Between(10*time.Millisecond, 200*time.Millisecond) + s.Faults.Slow + s.Faults.LatePromote
		s.host.Later(delay, func() { j.completePromotion(pid) })
	})
}

// completePromotion is the startup process acting on the request, whatever has happened to the
// caller.
func (j *Job) completePromotion(pid int) {
	s := j.s
	switch {
	case pid == 0 || s.pid != pid || !s.inRecovery || s.stopping:
		j.fail(errors.New("the server ended before it was promoted"))
		return
	case s.limits.paused:
		j.fail(errors.New("the replay is paused until a restart: max_connections is too small"))
		return
	case s.waitsForArchive():
		j.awaitArchive(pid)
		return
	case s.Faults.HungDisk:
		s.whenOver(&s.Faults.HungDisk, func() { j.completePromotion(pid) })
		return
	case s.Faults.DiskFull:
		s.Kill()
		return
	}
	if err := s.promote(j.task.Timeline); err != nil {
		j.fail(err)
		return
	}
	j.caller.Reached(postgres.Phase{Name: postgres.PhaseReady})
	j.done(postgres.Outcome{})
}

// connectTimeout is how long a connection to a host without power takes to fail.
const connectTimeout = 5 * time.Second

func (j *Job) lineage() {
	var silence time.Duration
	if up := j.source(); up != nil && up.links.poweredOff {
		silence = connectTimeout
	}
	j.after(silence+2*time.Millisecond, silence+30*time.Millisecond, func() {
		up := j.source()
		if up == nil {
			j.fail(errors.New("no route to the leader"))
			return
		}
		l, err := up.lineage()
		if err == nil && j.task.End != 0 {
			l.Gone = j.s.needsRemovedWAL(up, j.task)
		}
		j.finish(postgres.Outcome{Lineage: l}, err)
	})
}

// follow points a running standby at its upstream.
func (j *Job) follow() {
	j.after(5*time.Millisecond, 50*time.Millisecond, func() {
		if !j.s.acceptsConnections() && (!j.s.isUnopened || j.s.stopping) || !j.s.inRecovery {
			j.fail(errors.New("the server is not a running standby"))
			return
		}
		j.checkArchiveAttempted(j.task.Upstream != nil, "given an upstream")
		j.s.repoint(j.task.Upstream)
		j.s.isHeld, j.s.recovery.withoutArchive = false, false
		j.done(postgres.Outcome{})
	})
}

func (j *Job) recover() {
	j.after(50*time.Millisecond, 500*time.Millisecond, func() {
		if j.s.pid != 0 {
			j.fail(errors.New("a server runs on the data directory"))
			return
		}
		j.s.Sweep()
		end := j.s.walEnd()
		err := j.s.recoverSingleUser()
		if j.s.walEnd() > end { // it has completed a segment
			j.s.unarchived, j.s.archiveAttempted = max(j.s.unarchived, time.Millisecond), false
		}
		j.finish(postgres.Outcome{}, err)
	})
}

func (j *Job) rewind() {
	s := j.s
	if s.pid != 0 {
		j.after(time.Millisecond, 10*time.Millisecond, func() {
			j.fail(errors.New("a server runs on the data directory"))
		})
		return
	}
	if j.failsOnFullDisk() ||
		j.injectFailure(&s.Faults.Rewinds, 500*time.Millisecond, "pg_rewind failed before it changed anything") {
		return
	}
	j.after(100*time.Millisecond, 300*time.Millisecond, func() {
		s.Sweep()
		if err := s.recoverSingleUser(); err != nil {
			s.dir, s.unfinished = postgres.DataDirUnfinished, postgres.TaskRewind // it needs a new clone
			j.fail(err)
			return
		}
		up := j.primary()
		if up == nil {
			j.fail(errors.New("pg_rewind cannot connect to a primary"))
			return
		}
		j.checkArchiveAttempted(true, "rewound")
		s.dir, s.unfinished = postgres.DataDirUnfinished, postgres.TaskRewind
		j.copyForRewind(up.walEnd())
	})
}

// copyForRewind is the part of a rewind that changes the data directory. It copies the WAL up to
// end, where the source was when the copy began.
func (j *Job) copyForRewind(end postgres.LSN) {
	s := j.s
	j.afterSourceAnswers(100*time.Millisecond, 2*time.Second+s.Faults.Slow, func() {
		up := j.primary()
		if up == nil {
			j.fail(errors.New("pg_rewind lost its source"))
			return
		}
		err := s.rewind(up, end)
		s.dir, s.unfinished = postgres.DataDirReady, ""
		if errors.Is(err, errForkWALRemoved) {
			s.dir, s.unfinished = postgres.DataDirUnfinished, postgres.TaskRewind
		}
		j.finish(postgres.Outcome{}, err)
	})
}

// afterSourceAnswers is like after, but also waits while the source outlives SIGKILL. Its kernel
// keeps the connection open meanwhile.
func (j *Job) afterSourceAnswers(least, most time.Duration, f func()) {
	j.after(least, most, func() {
		if up := j.source(); up != nil && up.BeingKilled() {
			j.afterSourceAnswers(hangPollInterval, hangPollInterval, f)
			return
		}
		f()
	})
}

// primary is the upstream's server, if it can be reached and takes writes.
func (j *Job) primary() *Server {
	if up := j.source(); up != nil && up.pid != 0 && up.Writable() && !up.Faults.RefusesSessions {
		return up
	}
	return nil
}
