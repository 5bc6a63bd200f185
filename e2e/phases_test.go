//go:build linux

package e2e

import (
	"testing"
)

// phase is a subtest that continues with the cluster of the previous one.
type phase struct {
	name string
	run  func(*cluster)
}

// runPhases runs the phases in order, and stops at the first failure.
func (c *cluster) runPhases(phases []phase) {
	t := c.t.(*testing.T)
	for _, p := range phases {
		if !t.Run(p.name, func(t *testing.T) {
			sub := *c
			sub.t = t
			p.run(&sub)
		}) {
			t.Fatal("the remaining phases depend on this one")
		}
	}
}
