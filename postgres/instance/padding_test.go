package instance

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestPaddingBeforeShutdownCheckpoint checks that the padding begins after the last commit, and
// that there is none unless the shutdown has switched to a new segment.
//
//evidence:c7
func TestPaddingBeforeShutdownCheckpoint(t *testing.T) {
	for _, mode := range []string{"on", "off"} {
		t.Run("archive_mode="+mode, func(t *testing.T) {
			cfg := testConfig(t, needServer(t), "a")
			cfg.Settings.Parameters["archive_mode"] = mode
			cfg.Settings.Parameters["archive_command"] = "true"
			cfg.Settings.Parameters["wal_keep_size"] = "64MB"
			n := newPrimary(t, cfg)
			n.sql("CREATE TABLE public.t (i int)")
			committed := n.observe().SQL.Flush
			out := n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})

			c := n.observe().Control
			size, start := postgres.LSN(c.WALSegmentSize), c.Checkpoint-c.Padding
			switch {
			case out.Padding != c.Padding:
				t.Errorf("the stop reports a padding of %s, and the observation %s", out.Padding, c.Padding)
			case mode == "off" && c.Padding != 0:
				t.Errorf("the server did not switch segments, but the padding is %s", c.Padding)
			case mode == "on" && (start < committed || start/size+1 != c.Checkpoint/size):
				t.Errorf("the padding begins at %s; the last commit ends at %s, and the checkpoint is at %s",
					start, committed, c.Checkpoint)
			}
		})
	}
}
