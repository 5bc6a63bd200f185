//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// The operator of a soak runs the guides' commands. After a fault, they may repeat a command, and
// run one that a hint or a finding names. A cluster that needs anything else has failed.

func sequence(steps ...step) step {
	return func(ctx context.Context) error { return runSteps(ctx, steps...) }
}

// awaiting polls slowly, because most checks of a soak start a program.
func (c *cluster) awaiting(what string, holds step) step {
	return func(ctx context.Context) error {
		ctx, cancel := c.WithTimeout(ctx)
		defer cancel()
		var last string
		return testcluster.AwaitEvery(ctx, time.Second, what, func(ctx context.Context) error {
			began := time.Now()
			err := holds(ctx)
			if err != nil && err.Error() != last {
				last = err.Error()
				c.logf("waiting for %s: %.600s", what, last)
				c.round.strike.noteLine()
			}
			if err != nil { // an expensive check must leave CPU time for the recovery
				_ = harness.Sleep(ctx, min(2*time.Since(began), probeInterval)) // the poll looks at ctx
			}
			return err
		})
	}
}

// progress passes a command's output to the diary, and its lines to the round's fault.
type progress struct{ c *cluster }

// noProgress matches tables, findings and details.
var noProgress = regexp.MustCompile(`^([-+|\s]|Current cluster)`)

func (p progress) Write(text []byte) (int, error) {
	for line := range strings.Lines(string(text)) {
		p.c.logf("    %s", strings.TrimRight(line, "\n"))
		if !noProgress.MatchString(line) {
			p.c.round.strike.noteLine()
		}
	}
	return len(text), nil
}

// command runs a program on a host, once.
func (c *cluster) command(m *member, args ...string) step {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, commandTimeout)
		defer cancel()
		c.logf("%s$ %s", m.Name, strings.Join(args, " "))
		_, err := m.OutputWatched(ctx, progress{c}, args...)
		return err
	}
}

// commandTimeout exceeds the five minutes that commands give a member.
const commandTimeout = 7 * time.Minute

// ctlOnce runs tanistctl on any member.
func (c *cluster) ctlOnce(args ...string) step {
	return func(ctx context.Context) error {
		hosts := running(c.machines[:soakMembers])
		if len(hosts) == 0 {
			return errors.New("no agent runs")
		}
		c.restorePoints.noteCommand(args)
		m := pick(c.random, hosts)
		return c.command(m, append([]string{c.Programs.Tanistctl(), "-c", m.ConfigFile}, args...)...)(ctx)
	}
}

func (c *cluster) tanistctl(args ...string) step { return c.repeatable(c.ctlOnce(args...)) }

// sql runs statements on the primary.
func (c *cluster) sql(statements ...string) step {
	return sequence(c.findLeader, func(ctx context.Context) error { return c.Primary().Execute(ctx, statements...) })
}

var (
	// alreadyDone matches the refusals of a repeated command whose first run has done the work.
	alreadyDone = regexp.MustCompile(`already paused|is not paused|has already been rolled back|` +
		`already has the data of PostgreSQL|has no record of a member|already in the required state`)
	// busy matches the refusals that the load, the backup schedule or a move of etcd's leader can
	// cause without a fault.
	busy = regexp.MustCompile(`maximum_lag_on_failover|restore --cancel|is already running|deadlock detected|` +
		`raft proposal dropped|failsafe mode ends within|pg_dump: .*cache lookup failed`)
	// hintedCommand matches what a refusal may ask for before the command is repeated.
	hintedCommand = regexp.MustCompile(`tanistctl ((?:restore|upgrade) --cancel)`)
)

// hintedReload is the advice of a member that has started with its previous settings.
const hintedReload = "reload the agent to retry"

// minRepetitions keeps one slow attempt from using up the operator's patience.
const minRepetitions = 2

// repeatable is a step of an operation, during which the round's fault may strike.
func (c *cluster) repeatable(do step) step { return c.repeatableAs(do, do) }

// repeatableAs calls again for each repetition.
func (c *cluster) repeatableAs(first, again step) step {
	return func(ctx context.Context) error {
		err, s := c.expose(ctx, first), c.round.strike
		if s != nil && s.repairError != nil {
			return fmt.Errorf("the fault did not run its course: %w", s.repairError)
		}
		end := time.Now().Add(c.Machine.Timeout)
		for n := 0; err != nil && (n < minRepetitions || time.Now().Before(end)); n++ {
			mayRepeat := s != nil && s.hasStruck || c.awaitCallRepair() || busy.MatchString(err.Error())
			if !mayRepeat || harness.Sleep(ctx, 3*time.Second) != nil {
				break
			}
			if hint := hintedCommand.FindStringSubmatch(err.Error()); hint != nil {
				c.applyRemedy(ctx, "a hint", strings.Fields(hint[1])...)
			}
			if strings.Contains(err.Error(), hintedReload) {
				c.applyRemedy(ctx, "a hint", "reload", c.Scope, "--force")
			}
			c.round.count("repetition")
			if err = again(ctx); err != nil && alreadyDone.MatchString(err.Error()) {
				return nil
			}
		}
		return err
	}
}

// achieve runs a command that must not be repeated once it has worked. The query says on the
// primary whether it has, and must agree with a reported success.
func (c *cluster) achieve(query string, args ...string) step {
	isDone := sequence(c.findLeader, func(ctx context.Context) error {
		return c.Primary().ExpectValue(ctx, "true", "%s", query)
	})
	run := sequence(c.ctlOnce(args...), isDone)
	return c.repeatableAs(run, func(ctx context.Context) error {
		if err := c.findLeader(ctx); err != nil {
			return err
		}
		if done, err := c.Primary().QueryValue(ctx, "%s", query); err != nil || done == "true" {
			return err
		}
		return run(ctx)
	})
}

// applyRemedy ignores a failure, because the problem that asked for the remedy then stays.
func (c *cluster) applyRemedy(ctx context.Context, reason string, args ...string) {
	c.round.count(fmt.Sprintf("remedy for %s: %s", reason, args[0]))
	if err := c.ctlOnce(args...)(ctx); err != nil {
		c.logf("the remedy for %s has failed", reason)
	}
}

// remedyCommand matches the commands that the operator runs when a finding names them. None of
// them can lose a commit.
var remedyCommand = regexp.MustCompile(`tanistctl ((?:restore|upgrade) --(?:cancel|finish|verify)|` +
	`restart --pending --rolling|reinit|backup(?: --\w+)?)`)

// followRemedies runs the commands that the findings name.
func (c *cluster) followRemedies(ctx context.Context, findings []finding.Finding) {
	done := map[string]bool{"backup --status": true, "backup --setup": true}
	for _, f := range findings {
		c.closeArchiveGap(ctx, f)
		c.dropRefusedPartials(ctx, f)
		for _, match := range remedyCommand.FindAllStringSubmatch(f.Remedy, -1) {
			args := strings.Fields(match[1])
			if args[0] == "reinit" {
				if f.Severity == finding.Info || !c.round.isDisturbed {
					continue // planned work must not cost a clone
				}
				args = append(args, c.Scope, f.Member, "--wait")
			}
			if args[0] != "backup" && args[1] != "--verify" && args[1] != "--cancel" {
				args = append(args, "--force")
			}
			if !done[match[1]] {
				done[match[1]] = true
				c.logf("finding %s: %s", f.Kind, f)
				c.applyRemedy(ctx, string(f.Kind), args...)
			}
		}
	}
}

// closeArchiveGap takes the base backup that a finding asks for after a lost host. The finding
// stays for a week even so. A former primary may leave a gap only if a cell has kept it from
// reading its archive settings.
func (c *cluster) closeArchiveGap(ctx context.Context, f finding.Finding) {
	isGap := f.Kind == finding.ArchiveGap || f.Kind == finding.WALNotArchived &&
		strings.Contains(f.Message, "postgres -C archive_") && strings.Contains(f.Message, "fails on purpose")
	if !isGap || !c.round.isDisturbed || c.Exempt.AllowsNotice(f.Kind, f.Message) {
		return
	}
	c.logf("finding %s: %s", f.Kind, f)
	c.applyRemedy(ctx, string(f.Kind), "backup")
	c.AllowNotice(f.Kind, f.Message)
}

// dropRefusedPartials follows the remedy for a former primary's .partial file, if pgBackRest has
// refused it for its name. Two promotions within one segment cause that.
func (c *cluster) dropRefusedPartials(ctx context.Context, f finding.Finding) {
	for _, m := range c.Members {
		if f.Kind != finding.ArchiveBacklog || f.Member != m.Name || !strings.Contains(f.Remedy, ".partial") ||
			!strings.Contains(m.Log(), ".partial' already exists") {
			continue
		}
		c.round.count("remedy for " + string(f.Kind))
		const script = `rm "$0".unarchived/*/archive_status/*.partial.ready "$0".unarchived/*/*.partial`
		if err := c.command(m, "sh", "-c", script, m.DataDir)(ctx); err != nil {
			c.logf("the remedy for %s has failed", f.Kind)
		}
	}
}
