package hatest

import (
	"context"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// order hands a command to the agent of a node, and tells its answer when that comes.
func order(command func(*words) ha.Command) func(*Story, *words) string {
	return tell(func(s *Story, w *words, n *node) { s.w.order(n, command(w)) })
}

// order hands a command to the agent of n. Its answer goes into the log.
func (w *World) order(n *node, c ha.Command) {
	a := n.agent
	if a == nil {
		w.logf("%s has no agent that could be asked", n.name)
		return
	}
	w.failsafe.commands++
	id := w.failsafe.commands
	if a.asked == nil {
		a.asked = map[uint64]func(ha.Reply){}
	}
	if a.ordered == nil {
		a.ordered = map[uint64]ha.Command{}
	}
	a.ordered[id] = c
	pid := n.server.PID()
	a.asked[id] = func(r ha.Reply) {
		delete(a.ordered, id)
		if r.Refused != "" {
			w.logf("%s answers: refused: %s", n.name, r.Refused)
			return
		}
		w.logf("%s answers: done", n.name)
		w.checkDone(a, c, pid)
	}
	a.deliver(ha.Commanded{ID: id, Command: c})
}

// storyConfig writes the dynamic configuration.
func storyConfig(s *Story, w *words) string {
	var prev dcs.Version
	if c, err := s.w.cluster(); err == nil && c.Config != nil {
		prev = c.Config.Version
	}
	s.w.config = []byte(w.text()) // the agents keep a copy, which the next ones begin with
	if err := s.w.admin.PutConfig(context.Background(), prev, s.w.config); err != nil {
		w.fail(err)
	}
	return ""
}
