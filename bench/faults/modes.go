//go:build linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/bench/internal/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// mode is a way to replicate.
type mode struct {
	name     string
	settings map[string]any
}

// asynchronous replication promises less than the others, and has clusters of its own.
const asynchronous = "asynchronous"

// modes by the names that -mode takes. No acknowledged row may be lost in any but the first.
var modes = []mode{
	{asynchronous, nil},
	{"on", map[string]any{"synchronous_mode": true, "synchronous_mode_strict": false}},
	{"strict", map[string]any{"synchronous_mode": true, "synchronous_mode_strict": true}},
	{"quorum", map[string]any{"synchronous_mode": "quorum", "synchronous_mode_strict": false}},
	{"quorum-strict", map[string]any{"synchronous_mode": "quorum", "synchronous_mode_strict": true}},
}

// chooseModes finds the modes that rounds take turns with: "synchronous" is all that are.
func chooseModes(name string) ([]mode, error) {
	if name == "synchronous" {
		return modes[1:], nil
	}
	i := slices.IndexFunc(modes, func(m mode) bool { return m.name == name })
	if i < 0 {
		return nil, fmt.Errorf("there is no mode %q (hint: asynchronous, on, strict, quorum, quorum-strict, or synchronous for the last four in turns)", name)
	}
	return modes[i : i+1], nil
}

// turn is the mode of a round: it changes on the running cluster.
func (o *options) turn(round int) mode { return o.modes[(round-1)/2%len(o.modes)] }

// replicate sees to it that the cluster has the mode, and that a standby is synchronous.
func (s *stage) replicate(ctx context.Context, m mode) error {
	if s.mode = m; m.name == asynchronous {
		return nil
	}
	// also if it is the same: an operator of the last round may have changed it
	if err := s.c.PatchConfig(ctx, m.settings); err != nil {
		return err
	}
	role := "sync_standby"
	if strings.HasPrefix(m.name, "quorum") {
		role = "quorum_standby"
	}
	last := "nobody answers"
	for {
		members, err := s.c.Members(ctx)
		if slices.ContainsFunc(members, func(m testcluster.Member) bool { return m.Role == role }) {
			return nil
		}
		last = fmt.Sprint(members, err)
		if err := harness.Sleep(ctx, 100*time.Millisecond); err != nil {
			return errors.Join(err, fmt.Errorf("no member is a %s: %s", role, last))
		}
	}
}
