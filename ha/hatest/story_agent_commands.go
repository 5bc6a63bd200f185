package hatest

import (
	"cmp"
	"context"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// agentCommand makes a story command that sends a command to a node's agent, and logs the reply.
func agentCommand(command func(*wordScanner) ha.Command) func(*Story, *wordScanner) string {
	return nodeCommand(func(s *Story, w *wordScanner, n *node) { s.w.sendCommand(n, command(w)) })
}

// sendCommand hands a command to the agent of n. Its answer goes into the log.
func (w *World) sendCommand(n *node, c ha.Command) {
	a := n.agent
	if a == nil {
		w.logf("%s has no agent that could be asked", n.name)
		return
	}
	id := w.failsafe.lastCommandID + 1
	if a.pendingCommands == nil {
		a.pendingCommands = map[uint64]ha.Command{}
	}
	a.pendingCommands[id] = c
	pid := n.server.PID()
	a.submit(c, func(r ha.Reply) {
		delete(a.pendingCommands, id)
		if r.Refused != "" {
			w.logf("%s answers: refused: %s", n.name, r.Refused)
			return
		}
		w.logf("%s answers: done", n.name)
		w.checkCommandDone(a, c, pid)
	})
}

// storyConfig writes the dynamic configuration.
func storyConfig(s *Story, w *wordScanner) string {
	var prev dcs.Version
	if c, err := s.w.cluster(); err == nil && c.Config != nil {
		prev = c.Config.Version
	}
	s.w.config = []byte(w.restOfLine()) // the agents keep a copy, which the next ones begin with
	if err := s.w.admin.PutConfig(context.Background(), prev, s.w.config); err != nil {
		w.fail(err)
	}
	return ""
}

// storyOperator lets the judge play the operator once.
func storyOperator(s *Story, _ *wordScanner) string {
	x := cmp.Or(s.w.needOfArchive(), s.w.needOfPerson())
	if x == nil {
		return "no person is needed\n"
	}
	s.w.callOperator(x)
	return ""
}
