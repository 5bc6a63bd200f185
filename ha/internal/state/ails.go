package state

import "github.com/tanist-ha/tanist/postgres"

// DisablingProblem is the ailment that keeps our server from doing a leader's work; nil: none.
func (v *View) DisablingProblem() *postgres.Ailment {
	for i, a := range v.Local.Obs.Ails {
		if a.Kind.Disk() || a.Kind == postgres.ServerHangs {
			return &v.Local.Obs.Ails[i]
		}
	}
	return nil
}
