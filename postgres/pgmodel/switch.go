package pgmodel

import (
	"errors"
	"maps"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// beside is what a member keeps beside its data directory for restores and upgrades. It survives a
// wipe.
type beside struct {
	prepared, former map[string]*Copy // by the ID of the restore
	switched         string
	upgrade          majorUpgrade
}

// Prepare gives the server a copy for the restore id, which was replayed up to the end of target.
// The leader's copy is promoted to the timeline leads. A standby's, with 0, stays at the target.
func (s *Server) Prepare(id string, target *Copy, leads postgres.Timeline) {
	c := target.data.Snapshot()
	d := &c.data
	d.standby, d.hasOwnWAL, d.unarchived, d.upstream, d.sync = true, false, 0, "", syncNames{}
	d.state, d.minRecovery = postgres.ControlShutDownInRecovery, d.Position()
	if leads != 0 {
		for t := d.tl + 1; t < leads; t++ {
			d.historyFiles[t] = nil
		}
		d.history = append(d.history[:len(d.history):len(d.history)], postgres.Switch{Parent: d.tl, LSN: d.walEnd()})
		d.tl, d.target, d.state, d.historyFiles[leads] = leads, leads, postgres.ControlShutDown, d.history
		d.write(recordOther)
		d.writeCheckpoint()
	}
	s.beside.prepared = withCopy(s.beside.prepared, id, c)
}

// Former returns the data that the restore id has put aside, or nil.
func (s *Server) Former(id string) *Copy { return s.beside.former[id] }

// Has reports whether the WAL of the copy holds this very record.
func (c *Copy) Has(r Record) bool { return c.data.Has(r) }

// IsComplete reports whether the copy is a whole data directory.
func (c *Copy) IsComplete() bool { return c.data.dir == postgres.DataDirReady }

// withCopy returns a new map, in which id has the copy c. Snapshots share the old one.
func withCopy(all map[string]*Copy, id string, c *Copy) map[string]*Copy {
	changed := map[string]*Copy{}
	maps.Copy(changed, all)
	changed[id] = c
	return changed
}

// switchData takes the steps of the real task, each of which an agent's death can be the last.
func (j *Job) switchData() {
	s, t := j.s, j.task.Switch
	sources, id := &s.beside.prepared, t.ID
	if t.Undoes != "" {
		sources, id = &s.beside.former, t.Undoes
	}
	source, isAside := (*sources)[id], s.Former(t.ID) != nil
	if source != nil && !source.IsComplete() {
		source = nil
	}
	step := func(f func()) { j.after(time.Millisecond, 10*time.Millisecond, f) }
	finish := func() { s.beside.switched = t.ID; j.done(postgres.Outcome{}) }
	isInPlace := s.dir == postgres.DataDirReady && (isAside || s.tl < t.UndoneTimeline)
	switch {
	case s.pid != 0:
		j.fail(errors.New("a server is already running on the data directory"))
	case source == nil && isInPlace:
		step(finish)
	case source == nil && t.NeedsData:
		j.fail(errors.New("the copy is missing or incomplete"))
	default:
		step(func() {
			if s.Kill(); !isAside {
				s.beside.former = withCopy(s.beside.former, t.ID, s.Snapshot())
				s.wipe()
			}
			step(func() {
				if source != nil {
					s.Restore(source)
					*sources = withCopy(*sources, id, nil)
				}
				step(finish)
			})
		})
	}
}
