// Package join has both sides of POST /join, with which a new host exchanges a token for its
// configuration file.
//
// The host verifies the member against the key in the token, before it sends anything. The member
// binds the token to the host's attempt ID in the DCS, before it answers. The same attempt may ask
// again, until it reports that it has saved the file.
package join

// Request is the body of POST /join. Other releases send it too, so the fields stay.
type Request struct {
	Token   string `json:"token"`
	Attempt string `json:"attempt"`        // random; the host saves it before it asks
	Done    bool   `json:"done,omitempty"` // the host has saved the answer; the other fields do not count

	Release  string `json:"release"`
	Name     string `json:"name,omitempty"` // by default that of the replaced member, or else Hostname
	Hostname string `json:"hostname"`
	Address  string `json:"address"`
	Site     string `json:"site,omitempty"`
	Witness  bool   `json:"witness,omitempty"`
}

// Answer is the response to a Request that was accepted.
type Answer struct {
	Config string   `json:"config"` // the new member's file, with the secret
	Notes  []string `json:"notes,omitempty"`
	Major  int      `json:"major"` // of the cluster's PostgreSQL
	// SharedBuffers is that of the dynamic configuration, if it has one. 0.6.0 sends none.
	SharedBuffers string `json:"shared_buffers,omitempty"`
	// Remove names a lost member that the host must remove before it starts its agent.
	Remove string `json:"remove,omitempty"`
}

// Refusal is the response to any other Request.
type Refusal struct {
	Status int    `json:"-"`
	Reason string `json:"reason"`
	Advice string `json:"hint,omitempty"`

	isForAnybody bool // it needs no valid token
}

func (r *Refusal) Error() string { return r.Reason }

// Hint says what the operator can do.
func (r *Refusal) Hint() string { return r.Advice }

const (
	maxRequestBytes = 4 << 10
	maxAnswerBytes  = 4 << 20
	// minAttemptLength rules out an ID that another holder of the token could guess.
	minAttemptLength = 26

	newTokenHint = "on a member, create another one: tanistctl token create"
)
