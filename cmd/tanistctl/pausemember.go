package main

import (
	"fmt"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// withoutPaused leaves the paused members out of a command for the whole cluster, because an
// operator may be working on their files.
func (a *app) withoutPaused(c dcs.Cluster, members []dcs.Member) []dcs.Member {
	paused := overview.PausedMembers(c.Config)
	return slices.DeleteFunc(slices.Clone(members), func(m dcs.Member) bool {
		skipped := slices.Contains(paused, m.Name)
		if skipped {
			fmt.Fprintf(a.out, "Notice: %s is paused and is skipped; name it to include it\n", m.Name)
		}
		return skipped
	})
}
