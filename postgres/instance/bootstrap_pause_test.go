package instance

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// TestPauseAfterFailedBootstraps fails a restore under two agents, and then corrects its command.
func TestPauseAfterFailedBootstraps(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Bootstrap = &BootstrapMethod{Name: "restore", Command: "sh -c 'echo no backup; exit 1'"}
	for _, pause := range []time.Duration{10 * time.Second, 20 * time.Second} {
		n := newNode(t, cfg)
		before := time.Now()
		_, err := n.tryRun(postgres.Task{Kind: postgres.TaskBootstrap})
		wantError(t, err, "no backup")
		n.mustRun(postgres.Task{Kind: postgres.TaskWipe, Rename: true})
		why := n.observe().BootstrapPause
		isDue := time.Since(before) >= pause // on a very slow machine
		if !isDue && (!strings.Contains(why, pause.String()) || !strings.Contains(why, "no backup")) {
			t.Errorf("want a pause of %s with its reason: %q", pause, why)
		}
		if why := n.bootstrapper.Pause(time.Now().Add(pause)); why != "" {
			t.Errorf("after %s: %s", pause, why)
		}
		n.detach()
	}
	cfg.Bootstrap = &BootstrapMethod{Name: "restore", Plain: true,
		Command: cfg.BinDir + "/initdb -N -U postgres -A trust -D " + cfg.DataDir}
	n := newNode(t, cfg)
	if why := n.observe().BootstrapPause; why != "" {
		t.Errorf("with another command: %s", why)
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskBootstrap})
	want := []postgres.PhaseName{postgres.PhaseRestoring, postgres.PhaseProgress, postgres.PhaseReplaying}
	if got := phaseNames(n.phases); !slices.Equal(got, want) {
		t.Errorf("the phases are %v, want %v", got, want)
	}
}
