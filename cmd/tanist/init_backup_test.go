package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestTimelineIsNotOctal(t *testing.T) {
	var b backupFlags
	cmd := &cobra.Command{}
	b.addTo(cmd)
	if err := cmd.Flags().Set("timeline", "00000010"); err == nil || !strings.Contains(err.Error(), "timeline 16") {
		t.Errorf("as in the name of a file: %v", err)
	}
	if err := cmd.Flags().Set("timeline", "10"); err != nil || b.Target.Timeline != 10 {
		t.Errorf("got %d, %v", b.Target.Timeline, err)
	}
}
