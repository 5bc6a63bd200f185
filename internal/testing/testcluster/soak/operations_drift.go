//go:build linux

package soak

import (
	"context"
	"fmt"
	"slices"

	"github.com/tanist-ha/tanist/finding"
)

// drift is a difference between hosts that does no harm until the standby is promoted.
type drift struct {
	what    string
	make    step
	despite step // what the guides promise in spite of it; may be nil
	undo    step
}

func (c *cluster) driftsOf(m *member) []drift {
	alterSystem := func(clause string) step {
		return func(ctx context.Context) error {
			return m.Execute(ctx, "alter system "+clause, "select pg_reload_conf()")
		}
	}
	// The file is a mount point, and so must be rewritten in place.
	const replace = `text=$(sed "$0" /etc/pgbackrest.conf) && echo "$text" >/etc/pgbackrest.conf`
	locale := fmt.Sprint("local", c.Turn.Number) // a process never forgets one that it has loaded
	var install []step
	for _, other := range c.Others(m) {
		install = append(install, c.command(other, "localedef", "-i", "de_DE", "-f", "ISO-8859-1", c.volume(locale)))
	}
	return []drift{
		{"a read-only default", alterSystem("set default_transaction_read_only = on"), nil,
			alterSystem("reset default_transaction_read_only")},
		{"a mistyped repository", c.command(m, "sh", "-c", replace, "/^repo.-path/s/$/-typo/"), nil,
			c.command(m, "sh", "-c", replace, "s/-typo$//")},
		{"a missing locale", sequence(sequence(install...),
			c.sql("create database regional template template0 encoding 'LATIN1' locale '"+locale+"'")),
			c.switchToBest, c.sql("drop database regional")},
	}
}

// switchToBest lets the agents choose the standby, which must serve all databases.
func (c *cluster) switchToBest(ctx context.Context) error {
	if c.Has("cascade") { // they may have no choice
		return nil
	}
	return runSteps(ctx, c.Idle, c.awaiting("a switchover", c.ctlOnce("switchover", "--force")), c.catchUp,
		c.writeToEachDatabase)
}

// letHostDrift gives doctor something to miss. If it warns of nothing, the standby has to take
// over.
func (c *cluster) letHostDrift(ctx context.Context) error {
	m := c.Candidate(ctx)
	for _, d := range c.driftsOf(m) {
		if err := runSteps(ctx, c.demote(m), c.awaitDoctor, d.make, c.catchUp); err != nil {
			return err
		}
		diagnosis, err := c.askDoctor(ctx)
		if err != nil {
			return err
		}
		diagnosis.Findings = slices.DeleteFunc(diagnosis.Findings,
			func(f finding.Finding) bool { return f.Severity == finding.Info })
		c.round.count("check of doctor's promise")
		if warnings := c.Undeserved(diagnosis); warnings != nil {
			c.logf("%s has %s; doctor: %v", m.Name, d.what, warnings)
		} else if err := runSteps(ctx, c.switchTo(m), c.writeToEachDatabase, c.archiveAll); err != nil {
			return fmt.Errorf("doctor warned of nothing, but %s with %s cannot take over: %w", m.Name, d.what, err)
		}
		if err := runSteps(ctx, d.despite, d.undo); err != nil {
			return err
		}
	}
	return c.repeatable(c.catchUp)(ctx)
}
