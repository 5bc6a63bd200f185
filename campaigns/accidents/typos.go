//go:build linux

package accidents

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// typos are mistakes that only a running server detects: an address without its mask, and the name
// of a library.
const typos = `postgresql:
  parameters: {session_preload_libraries: auto_explian}
  pg_hba:
  - local all all peer
  - host replication replicator all scram-sha-256
  - host all report 10.0.1.5 scram-sha-256
  - host all all all scram-sha-256
`

// afterTypos reloads all members with typos, and then runs the step. The repair corrects the files.
func afterTypos(step fault.Step) func(*scenario) fault.Fault {
	return func(s *scenario) fault.Fault {
		return fault.Fault{Begin: fault.Sequence(s.reloadWith(typos), step), End: s.reloadWith("{}\n")}
	}
}

func (s *scenario) reloadWith(settings string) fault.Step {
	write := func(_ context.Context, n *testcluster.Node) error {
		_, err := n.WriteFile("etc/50-typos.yml", settings)
		return err
	}
	reload := func(ctx context.Context, n *testcluster.Node) error {
		_, err := s.ctl(ctx, n, "reload", s.Scope, "--force")
		return err
	}
	// Patroni applies a reload in its next loop.
	return fault.Sequence(on(s.Nodes, write), reload, fault.Wait(3*time.Second))
}

func everywhereAndBack(f fault.Fault) fault.Step {
	all := fault.Everywhere(f)
	return fault.Sequence(all.Begin, all.End)
}
