package rules

import "github.com/tanist-ha/tanist/ha/internal/state"

// writesNoMore reports whether the member has answered, neither writes, nor is about to: a leader
// that was stopped for a hand-over starts again if nobody takes over.
func writesNoMore(a *state.PeerAnswer) bool { return a.Reachable && !a.Writable && !a.Leads }
