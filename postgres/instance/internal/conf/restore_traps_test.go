package conf

import (
	"strings"
	"testing"
)

// TestUnwrapRestoreCommand includes the prefix of 0.4.0, which a server keeps across an upgrade of
// its agent.
func TestUnwrapRestoreCommand(t *testing.T) {
	const own = `trap 'echo done' EXIT; cp /archive/%f %p`
	const released = `trap "exit 1" USR1; tanist_dir=$PWD; trap 's=$?; [ $s -le 125 ] || [ $s = 143 ] || exit 1; ` +
		`cd "$tanist_dir"; [ $s = 0 -a -e pg_wal/%f ] && [ $(wc -c <"%p") -lt $(wc -c <pg_wal/%f) ] && exit 1' EXIT; `
	limited := knownHistories{newest: 3}
	for _, command := range []string{
		own, released + own, limited.command(own, false), limited.command(own, true),
		limited.command(Stream{WithoutArchive: true}.hideArchive(own), false),
		limited.command(Stream{WithoutArchive: true, Conninfo: "host=a"}.hideArchive(own), false),
	} {
		if got := unwrapRestoreCommand(command); got != own {
			t.Errorf("%q is unwrapped to %q", command, got)
		}
	}
}

func TestArchiveAtPromotion(t *testing.T) {
	command := Stream{WithoutArchive: true, ArchiveAtPromotion: true}.hideArchive("false")
	if !strings.HasPrefix(command, hideUntilPromotion) {
		t.Errorf("the promotion would not run %q", command)
	}
}
