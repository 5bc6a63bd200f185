// Package schedule takes and tests a cluster's backups on a schedule. The leader's [Scheduler]
// keeps its state in the DCS key /backups, so the next leader continues where it stopped. It only
// observes the node, and no rule reads that key.
//
// The promise is a recorded success for each due time, or else a finding. A backup that ends just
// before a crash is taken again only if the tool cannot list it.
package schedule

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	cron "github.com/netresearch/go-cron"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// Schedule has the due times of each kind of job that is scheduled.
type Schedule map[dcs.BackupKind]Times

// Times are those of one cron expression in one time zone.
type Times struct {
	Text string // changes if the times do
	zone *time.Location
	cron cron.Schedule
	// isHourly means that the expression matches every hour.
	isHourly bool
}

// crontab accepts what crontab(5) does in its five fields.
var crontab = cron.MustNewParser(
	cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.DowOrDom | cron.StepWildcard | cron.StrictDays)

// Problem is a setting that cannot be used.
type Problem struct {
	Key  string // below tanist.backups
	What string
}

func (p Problem) Error() string { return "tanist.backups." + p.Key + ": " + p.What }

// Parse returns the jobs whose settings are valid, and a problem for each other setting.
func Parse(s nodeapi.BackupSettings) (all Schedule, problems []Problem) {
	if problem := document.QuotingProblem(s.Command); problem != "" {
		problems = append(problems, Problem{"command", problem})
	}
	zone, ok := Zone(s)
	if !ok {
		what := fmt.Sprintf("%q is not a time zone such as Europe/Berlin", s.Timezone)
		problems = append(problems, Problem{"timezone", what})
	}
	all = Schedule{}
	for _, kind := range dcs.BackupKinds() {
		text := s.Expression(kind)
		if times, err := parseTimes(text, zone); err == nil {
			all[kind] = times
		} else if text != "" {
			problems = append(problems, Problem{string(kind), fmt.Sprintf("%q %v", text, err)})
		}
	}
	return all, problems
}

// Zone returns the time zone of the schedule. For an invalid one it returns UTC and false: a backup
// at the wrong hour is better than none.
func Zone(s nodeapi.BackupSettings) (*time.Location, bool) {
	if s.Timezone == "" || strings.EqualFold(s.Timezone, "UTC") {
		return time.UTC, true
	}
	zone, err := time.LoadLocation(s.Timezone)
	if err != nil || zone == time.Local { // the members' own zones may differ
		return time.UTC, false
	}
	return zone, true
}

// nicknames are those of crontab(5).
var nicknames = map[string]string{
	"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@weekly": "0 0 * * 0",
	"@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *",
}

func parseTimes(text string, zone *time.Location) (t Times, err error) {
	fields := strings.Fields(cmp.Or(nicknames[strings.TrimSpace(text)], text))
	if len(fields) != 5 || strings.Contains(text, "=") {
		return t, errors.New("must have five fields (minute, hour, day of month, month and day of week), " +
			"or be @hourly, @daily, @weekly, @monthly or @yearly")
	}
	text = strings.Join(fields, " ")
	t = Times{Text: text + " " + zone.String(), zone: zone}
	if t.cron, err = crontab.Parse(text); err != nil {
		return t, fmt.Errorf("is not a cron expression: %w", err)
	}
	const allHours = 1<<24 - 1
	spec, ok := t.cron.(*cron.SpecSchedule)
	t.isHourly = ok && spec.Hour&allHours == allHours
	return t, nil
}

// Next returns the first due time after the given one, in the schedule's zone. If daylight saving
// time skips a time, the job is due after the gap. If it repeats one, only an hourly job is due
// twice.
func (t Times) Next(after time.Time) time.Time {
	next := t.cron.Next(after.In(t.zone))
	for !t.isHourly && isRepeated(next) {
		next = t.cron.Next(next)
	}
	return next
}

// isRepeated reports whether the clocks have shown t before, because they were set back.
func isRepeated(t time.Time) bool {
	start, _ := t.ZoneBounds()
	if start.IsZero() {
		return false
	}
	_, before := start.Add(-time.Second).Zone()
	_, now := t.Zone()
	return t.Sub(start) < time.Duration(before-now)*time.Second
}

// TakesBackups reports whether more than a test restore is scheduled.
func (s Schedule) TakesBackups() bool {
	return s[dcs.BackupFull].Text != "" || s[dcs.BackupIncremental].Text != ""
}
