//go:build linux

package faults

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// replicationMode is a named set of replication settings.
type replicationMode struct {
	name     string
	settings map[string]any
}

// asynchronous replication guarantees less than the other modes, and runs on separate clusters.
const asynchronous = "asynchronous"

// modes lists the values of -mode. Only the first may lose acknowledged rows.
var modes = []replicationMode{
	{asynchronous, nil},
	{"on", map[string]any{"synchronous_mode": true, "synchronous_mode_strict": false}},
	{"strict", map[string]any{"synchronous_mode": true, "synchronous_mode_strict": true}},
	{"quorum", map[string]any{"synchronous_mode": "quorum", "synchronous_mode_strict": false}},
	{"quorum-strict", map[string]any{"synchronous_mode": "quorum", "synchronous_mode_strict": true}},
}

// selectModes returns the modes that the rounds rotate through. "synchronous" selects all
// synchronous modes.
func selectModes(name string) ([]replicationMode, error) {
	if name == "synchronous" {
		return modes[1:], nil
	}
	i := slices.IndexFunc(modes, func(m replicationMode) bool { return m.name == name })
	if i < 0 {
		return nil, fmt.Errorf("there is no mode %q (hint: asynchronous, on, strict, quorum, quorum-strict, "+
			"or synchronous for the last four in turns)", name)
	}
	return modes[i : i+1], nil
}

// modeOfRound returns the mode of a round. The mode changes on the running cluster.
func (o *options) modeOfRound(round int) replicationMode { return o.modes[(round-1)/2%len(o.modes)] }

// setReplicationMode applies the mode, and waits for a synchronous standby if the mode needs one.
func (s *cluster) setReplicationMode(ctx context.Context, m replicationMode) error {
	if s.mode = m; m.name == asynchronous {
		return nil
	}
	// Patch even if the mode is the same, because a fault of the previous round may have changed
	// it.
	if err := s.c.PatchConfig(ctx, m.settings); err != nil {
		return err
	}
	role := "sync_standby"
	if strings.HasPrefix(m.name, "quorum") {
		role = "quorum_standby"
	}
	return testcluster.Await(ctx, "a "+role, func(ctx context.Context) error {
		members, err := s.c.Members(ctx)
		if err == nil && !slices.ContainsFunc(members, func(m testcluster.Member) bool { return m.Role == role }) {
			return fmt.Errorf("the members are %v", members)
		}
		return err
	})
}
