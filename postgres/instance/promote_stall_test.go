package instance

import "testing"

func TestStandstillNamesCommandThatShellAccepts(t *testing.T) {
	const want = "the replay stands still at 0/3000060; if the startup process does no work, " +
		"run: pg_ctl stop -m immediate -D '/srv/pg data'"
	if got := describeStandstill("0/3000060", 0, "/srv/pg data"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
