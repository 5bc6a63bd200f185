package rules

import (
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// Findings lists everything that an operator should know about this member.
func Findings(_ time.Time, v *state.View) []finding.Finding {
	var all []finding.Finding
	for _, a := range HealthProblems(v) {
		all = append(all, finding.New(finding.Kind(a.Kind), v.Self.Name,
			"the server of "+v.Self.Name+" is unhealthy: "+a.Cause))
	}
	for _, f := range v.Local.Obs.Findings {
		f.Member = v.Self.Name
		all = append(all, f)
	}
	return all
}
