package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// Absent is a member whose key is gone from the store, as another member remembers it.
type Absent struct {
	Name  string         `json:"name"`
	Since time.Time      `json:"since"` // when its key was first missing
	Last  dcs.MemberData `json:"last"`  // its key as it was read last
	// Streams reports that its server is alive and streams from ours.
	Streams bool   `json:"streams,omitempty"`
	Answer  string `json:"answer,omitempty"` // how its agent answers, in a sentence; "": it was not asked
}

// Account is how a member has answered, as part of a sentence that begins with its name.
func (a *PeerAnswer) Account() string {
	switch {
	case a.Reachable && a.Says != "":
		return "its agent answers, and says: " + a.Says
	case a.Reachable:
		return "its agent answers, and says that its server is " + string(a.State)
	case a.Silence != "":
		return a.Silence
	}
	return "it does not answer: " + a.Problem
}
