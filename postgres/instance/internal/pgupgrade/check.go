package pgupgrade

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/pg/binaries"
	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// check is one run of Check.
type check struct {
	*job
	report    upgrade.Report
	facts     facts
	databases []database // template1 first
	control   *postgres.Control
	space     int64 // that pg_upgrade needs, in bytes
}

const byHand = "upgrade by hand, as docs/reference/major-upgrade-by-hand.md describes"

// Check looks for all reasons against an upgrade, while the member's server runs. They are in the
// report; an error means that the check is incomplete. If the leader passes, an empty cluster of
// the new version stays in the workspace for Convert.
func (u *Upgrader) Check(ctx context.Context, r upgrade.Request, step func(string)) (upgrade.Report, error) {
	u.changing.Lock()
	defer u.changing.Unlock()
	j, err := u.newJob(r, step)
	if err != nil {
		return upgrade.Report{}, err
	}
	c := &check{job: j, report: upgrade.Report{From: j.from}}
	if c.checkHost(); len(c.report.Problems) > 0 {
		return c.report, nil
	}
	if err := u.startOver(ctx); err != nil {
		return c.report, err
	}
	err = cmp.Or(c.run(ctx), context.Cause(ctx))
	if err != nil || len(c.report.Problems) > 0 || !r.Leads {
		err = u.revertAfter(ctx, err)
	}
	return c.report, err
}

func (c *check) refuse(hint, format string, args ...any) {
	c.report.Problems = append(c.report.Problems, upgrade.Problem{Text: fmt.Sprintf(format, args...), Hint: hint})
}

func (c *check) note(format string, args ...any) {
	c.report.Notes = append(c.report.Notes, fmt.Sprintf(format, args...))
}

// neededPrograms are those that an upgrade or the agent runs.
var neededPrograms = []string{
	program.InitDB, program.ControlData, program.BaseBackup, program.Rewind,
	"pg_upgrade", "pg_ctl", "pg_resetwal", "pg_dump", "pg_dumpall", "pg_restore", "psql", "vacuumdb",
}

// checkHost makes the checks that need no server.
func (c *check) checkHost() {
	if err := c.checkLayout(); err != nil {
		text, hint := hinted.Split(err.Error())
		c.refuse(cmp.Or(hint, byHand), "%s", text)
	}
	if c.Major <= c.from {
		c.refuse("", "PostgreSQL %d is not newer than the data directory, which has version %d", c.Major, c.from)
		return
	}
	if err := c.findPrograms(); err != nil {
		c.refuse("install it; if it is elsewhere, make one of the missing directories a link to it", "%v", err)
		return
	}
	missing := slices.DeleteFunc(slices.Clone(neededPrograms), func(name string) bool {
		return unix.Access(c.programs.Path(name), unix.X_OK) == nil
	})
	if len(missing) > 0 {
		c.refuse("install the server and client packages", "%s has no %s", c.programs.Dir, strings.Join(missing, ", "))
	}
	version, _ := binaries.Version(c.programs.Path(program.Postgres)) // findPrograms has just asked
	c.report.BinDir, c.report.Version = c.programs.Dir, version.String()
	if c.Major > postgres.MaxMajor {
		c.refuse("upgrade tanist first", "this release supports PostgreSQL up to version %d", postgres.MaxMajor)
	}
}

// run makes the other checks, as far as the problems that it finds allow.
func (c *check) run(ctx context.Context) error {
	c.step("reading the catalog")
	if err := c.readFacts(ctx); err != nil {
		return err
	}
	if c.report.Checksums = c.control.Checksums; c.Leads && c.facts.IsStandby {
		c.refuse(byHand, "pg_upgrade needs a primary, and this server is a standby")
	}
	c.checkOrigins()
	if c.checkSpace(); len(c.report.Problems) > 0 {
		return nil
	}
	c.checkReplication()
	c.noteDebian()
	c.step(fmt.Sprintf("starting PostgreSQL %d with this member's configuration", c.Major))
	if err := c.initdb(ctx, trialFolder); err != nil {
		c.refuse("", "%v", err)
		return nil
	}
	if err := c.checkPgBackRest(ctx); err != nil {
		return err
	}
	if err := cmp.Or(c.prepareServers(), c.carry(c.file(trialFolder), copySetting)); err != nil {
		return err
	}
	if !c.checkConfiguration(ctx) {
		return nil
	}
	isComplete, err := c.checkExtensions(ctx)
	if err != nil || !isComplete || !c.Leads {
		return err
	}
	if err := c.rehearse(ctx); err != nil || len(c.report.Problems) > 0 {
		return err
	}
	return c.prepareConvert(ctx)
}

// prepareConvert runs initdb now, to save that time during the downtime.
func (c *check) prepareConvert(ctx context.Context) error {
	c.step("creating the new data directory")
	if err := cmp.Or(os.RemoveAll(c.file(trialFolder)), os.Remove(c.file(passFile))); err != nil {
		return err
	}
	if err := c.initdb(ctx, newFolder); err != nil {
		return err
	}
	p := plan{Major: c.Major, SystemID: c.control.SystemID, Superuser: c.facts.Superuser, Space: c.space}
	return writeJSON(c.file(planFile), &p)
}

// checkReplication looks for slots and subscriptions that pg_upgrade would lose or fail at.
func (c *check) checkReplication() {
	var lost, idle, physical []string
	for _, s := range c.facts.Slots {
		switch {
		case !c.Leads && !s.IsActive: // the agent's copy of the leader's slot
		case s.Plugin == "" && s.Name != postgres.SlotName(s.Application):
			physical = append(physical, s.Name)
		case s.Plugin == "":
		case c.from < 17 || !c.Leads:
			lost = append(lost, s.Name)
		case !s.IsActive:
			idle = append(idle, s.Name)
		}
	}
	if len(lost) > 0 && c.DropSlots {
		c.note("These logical replication slots are lost: %s. Set up their consumers again.", abridge(lost))
	} else if len(lost) > 0 {
		c.refuse("let their consumers catch up, and drop the slots, or accept their loss with --allow-slot-loss",
			"pg_upgrade keeps logical replication slots only on a primary with PostgreSQL 17 or newer: %s",
			abridge(lost))
	}
	if len(idle) > 0 {
		c.refuse("start their consumers, or drop the slots",
			"pg_upgrade needs logical replication slots to have confirmed all changes, and these are inactive: %s",
			abridge(idle))
	}
	if len(physical) > 0 {
		c.note("These physical replication slots are lost, unless they belong to members or are listed in slots: %s.",
			abridge(physical))
	}
	if c.Leads && c.from < 17 && len(c.facts.Subscriptions) > 0 {
		c.note("pg_upgrade disables these subscriptions, and loses their positions and lists of tables: %s. Stop "+
			"writes on their publishers until you have enabled them and refreshed them with copy_data = false.",
			abridge(c.facts.Subscriptions))
	}
	if c.Leads && c.facts.MayPrepare {
		c.note("If a prepared transaction is pending when the primary stops, the cluster returns to the old version.")
	}
}
