package nodeapi

import (
	"log/slog"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// Self is the identity of the node, which does not change while it runs.
type Self struct {
	Name, Scope, Version, Release string
	StartID                       string
	ConnURL, APIURL, ProxyURL     string
	Started                       time.Time
	CanFound                      bool   // it may bootstrap a cluster
	FoundConfig                   []byte // what is written to /config after bootstrapping
	Fence                         string // the result of Fence.Describe
	Fenced                        bool   // there is a fence
	Watchdog                      string // the result of Watchdog.Describe; empty if there is none

	NeverBootstrap bool `json:",omitempty"` // see ha.Config
	EmbeddedStore  bool `json:",omitempty"` // see ha.Config
}

// RuleID is the stable name of a rule, for example "vacant.behind". The part before the dot is the
// rule's section: "vacant" has the rules for a cluster without a leader. The log and tanistctl
// explain show the id of each decision, and docs/reference/rules.md describes each rule.
type RuleID string

// Reason is why a decision was made.
type Reason struct {
	Rule  RuleID
	Text  string
	Attrs []slog.Attr `json:"-"`
}

// Duty is what the server of a node should be now, by the cluster as it was read last. The rules
// move it there, one step at a time.
type Duty struct {
	Role     dcs.Role           // RolePrimary or RoleReplica; empty to leave the server as it is
	Upstream *postgres.Upstream // the server that a replica streams from; nil if none
	Why      string
}

// String describes the duty in a few words.
func (d Duty) String() string {
	switch {
	case d.Role == "":
		return "left as it is: " + d.Why
	case d.Role == dcs.RolePrimary:
		return "a primary: " + d.Why
	case d.Upstream == nil:
		return "a standby without an upstream: " + d.Why
	}
	return "a standby of " + d.Upstream.Name + ": " + d.Why
}

// ScheduledRestart is a restart for later. It is forgotten when the server is restarted before.
type ScheduledRestart struct {
	Restart
	Postmaster postgres.Postmaster // the one to restart
	Started    time.Time           // when PostgreSQL says that it started
}

// Absent is a member whose key is gone from the store, as another member remembers it.
type Absent struct {
	Name  string         `json:"name"`
	Since time.Time      `json:"since"` // when its key was first missing
	Last  dcs.MemberData `json:"last"`  // its key as it was read last
	// Streams reports that its server is alive and streams from ours.
	Streams bool   `json:"streams,omitempty"`
	Answer  string `json:"answer,omitempty"` // how its agent responds; empty if it was not polled
	// Reachable reports that its agent has responded. Releases before 0.7.0 do not set it.
	Reachable bool `json:"reachable,omitempty"`
}
