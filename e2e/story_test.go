//go:build linux

package e2e

import (
	"os"
	"testing"
)

// chapter is a part of a story that goes on with the cluster of the one before.
type chapter struct {
	name string
	tell func(*cluster)
}

// tell runs the chapters in their order, and ends with the first that fails.
func (c *cluster) tell(story []chapter) {
	t := c.t.(*testing.T)
	for _, chapter := range story {
		if !t.Run(chapter.name, func(t *testing.T) {
			told := *c
			told.t = t
			chapter.tell(&told)
		}) {
			t.Fatal("the story ends here")
		}
	}
}

// thorough reports whether this is the run on other majors, which has the time for chapters that
// `make test` leaves out.
func thorough() bool { return os.Getenv("THOROUGH") != "" }
