package conf

import (
	"strings"
	"testing"
)

func TestWhichCommandsSkipCalls(t *testing.T) {
	const own = "get %f %p"
	limited, streams := knownHistories{newest: 3}, Stream{WithoutArchive: true, Conninfo: "host=a"}
	for about, c := range map[string]struct {
		command string
		skips   bool
	}{
		"an ordinary command":    {limited.command(own, false), true},
		"the only source of WAL": {limited.command(own, true), false},
		"a hidden archive":       {limited.command(streams.hideArchive(own), false), false},
		"one that would be cut":  {limited.command(own+strings.Repeat("x", 500), false), false},
	} {
		if strings.Contains(c.command, skipFolder) != c.skips {
			t.Errorf("%s: %s", about, c.command)
		}
	}
}
