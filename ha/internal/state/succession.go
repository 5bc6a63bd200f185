package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// Succession is what a node remembers of how it came to lead, until it has told the store.
type Succession struct {
	Rule   RuleID        `json:",omitempty"`
	Former string        `json:",omitempty"`
	Cause  string        `json:",omitempty"`
	Vacant time.Duration `json:",omitempty"`
	Asked  time.Time     `json:",omitzero"` // zero: nothing is to be told
	// Silent means that the former leader gave no reason for losing the key: its answer, or the
	// lack of one, is part of the cause.
	Silent bool `json:",omitempty"`
	// LeftBehind is how many bytes of the former leader's published position this node lacked.
	LeftBehind int64 `json:",omitempty"`
}

// DepartedMember is the word that a member has left whose agent has shut down cleanly; nil: it has not.
func (v *View) DepartedMember(name string) *dcs.Departure {
	for i := range v.Store.Cluster.Left {
		if d := &v.Store.Cluster.Left[i]; d.Name == name && FindMember(&v.Store.Cluster, name) == nil {
			return d
		}
	}
	return nil
}

// Outage is a time in which the store did not answer this node.
type Outage struct{ From, To time.Time }
