//go:build linux

package sick

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// This test runs a part of `make sick`.
func TestFullDiskAndPausedReplayAreHandled(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts agents, PostgreSQL and etcd: takes a while")
	}
	if os.Getuid() != 0 {
		t.Skip("disk faults need root")
	}
	var out bytes.Buffer
	args := []string{"-only", "disk-full,replay-paused", "-logs", t.ArtifactDir(), "-pg-bin", pgtest.BinDir(t)}
	err := Run(t.Context(), args, &out, t.Output())
	if missing := (*testcluster.MissingError)(nil); errors.As(err, &missing) {
		pgtest.Missing(t, missing.Error())
	}
	if err != nil {
		t.Errorf("%v\n%s", err, &out)
	}
}
