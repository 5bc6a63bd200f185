package schedule

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

func TestDueTimes(t *testing.T) {
	const berlin = "Europe/Berlin"
	for name, c := range map[string]struct{ cron, zone, after, want string }{
		"UTC by default": {"0 1 * * 0", "", "2027-01-01T00:00:00+09:00", "01-03 01:00 UTC, 01-10 01:00 UTC"},
		"a nickname":     {"@daily", "utc", "2027-01-01T09:00:00Z", "01-02 00:00 UTC, 01-03 00:00 UTC"},
		"either day":     {"0 0 13 * 5", "", "2027-01-09T00:00:00Z", "01-13 00:00 UTC, 01-15 00:00 UTC"},
		"skipped":        {"30 2 * * *", berlin, "2027-03-27T12:00:00Z", "03-28 03:30 CEST, 03-29 02:30 CEST"},
		"repeated":       {"30 2 * * *", berlin, "2027-10-30T12:00:00Z", "10-31 02:30 CEST, 11-01 02:30 CET"},
		"between both":   {"30 2 * * *", berlin, "2027-10-31T00:45:00Z", "11-01 02:30 CET, 11-02 02:30 CET"},
		"hourly":         {"30 * * * *", berlin, "2027-10-31T00:00:00Z", "10-31 02:30 CEST, 10-31 02:30 CET"},
	} {
		s, problems := Parse(ha.BackupSettings{Full: c.cron, Timezone: c.zone})
		after, err := time.Parse(time.RFC3339, c.after)
		if err != nil || len(problems) > 0 {
			t.Fatal(err, problems)
		}
		first := s[dcs.BackupFull].Next(after)
		const layout = "01-02 15:04 MST"
		if got := first.Format(layout) + ", " + s[dcs.BackupFull].Next(first).Format(layout); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestMistakesInTheSchedule(t *testing.T) {
	for settings, want := range map[ha.BackupSettings]string{
		{Full: "0 0 1 * * *"}:        "tanist.backups.full: \"0 0 1 * * *\" must have five fields",
		{Verify: "@reboot"}:          "five fields",
		{Full: "TZ=UTC 1 * * *"}:     "five fields",
		{Incremental: "0 24 * * *"}:  "is not a cron expression",
		{Full: "0 0 30 2 *"}:         "is not a cron expression",
		{Timezone: "Local"}:          "is not a time zone",
		{Timezone: "Europe/Berlinn"}: "is not a time zone",
		{Command: "sh -c 'backup"}:   "left open",
	} {
		s, problems := Parse(settings)
		if len(s) > 0 || len(problems) != 1 || !strings.Contains(problems[0].Error(), want) {
			t.Errorf("%+v: got %v and %v, want %s", settings, s, problems, want)
		}
	}
}
