package pgmodel

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// ApplicationName is the name under which the server streams from its upstream.
func (s *Server) ApplicationName() string { return cmp.Or(s.application, s.host.Name()) }

// checkName asks the upstream whether it has a slot for one of the task's names.
func (j *Job) checkName() {
	j.after(time.Millisecond, 30*time.Millisecond, func() {
		up := j.source()
		if up == nil || !up.acceptsConnections() {
			j.fail(errors.New("no route to the source"))
			return
		}
		j.s.isNameTaken = j.s.isNameTaken || slices.Contains(j.task.Receivers, up.Faults.Namesake)
		j.done(postgres.Outcome{})
	})
}
