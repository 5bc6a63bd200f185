//go:build linux

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// The steps of a restore, by the line that the agent logs when each begins. A rollback has only
// those of the switch.
var (
	preparationSteps  = []string{"restore: restoring the backup", "restore: replaying WAL"}
	leaderSwitchSteps = []string{
		"rule=restore.stop", "rule=restore.commit", "rule=start.switch-data", "rule=vacant.acquire",
	}
	standbySwitchSteps = []string{"rule=start.switch-data", "rule=follow.start"}
)

// The answers to ordersQuery.
const formerOrders, restoredOrders = "2|3", "1|1"

// interrupted is a cluster whose restores meet an accident.
type interrupted struct {
	*backedUp
	disks     map[*testcluster.Node]*testcluster.Disk
	onStandby bool
	// strike is the accident, and returns when it is over.
	strike   func(r *interrupted, victim *testcluster.Node)
	commands []*testcluster.Program
}

// TestRestoreIsInterrupted kills the command, alone or with an agent or a host, when each step of a
// restore or of its rollback has begun.
//
//evidence:restore may-skip
func TestRestoreIsInterrupted(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	killAgent := func(r *interrupted, n *testcluster.Node) { r.mustDo(n.KillAgent); r.must(n.Start()) }
	killHost := func(r *interrupted, n *testcluster.Node) { r.mustDo(n.KillHost); r.must(n.Start()) }
	for name, r := range map[string]*interrupted{
		"command":       {strike: func(*interrupted, *testcluster.Node) {}},
		"leader-agent":  {strike: killAgent},
		"leader-host":   {strike: killHost},
		"standby-agent": {strike: killAgent, onStandby: true},
		"standby-host":  {strike: killHost, onStandby: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r.backedUp = startBackedUp(t, "custom", 2, nil)
			r.playEachStep()
		})
	}
}

// TestRestoreOnFullDisk fills a member's ext4 file system when each step has begun, and frees it
// only when the cluster accepts writes again.
//
//evidence:restore may-skip
func TestRestoreOnFullDisk(t *testing.T) {
	tier.NeedAll(t)
	privilege.NeedMounts(t)
	t.Parallel()
	for name, onStandby := range map[string]bool{"leader": false, "standby": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &interrupted{
				backedUp: newBackedUp(t, 2, nil), disks: map[*testcluster.Node]*testcluster.Disk{},
				onStandby: onStandby, strike: (*interrupted).fillDisk,
			}
			for _, n := range r.Nodes {
				disk, err := n.AddDisk("disk", 2000)
				r.must(err)
				r.disks[n], n.DataDir = disk, filepath.Join(disk.Dir, "data")
			}
			r.start("custom")
			r.playEachStep()
		})
	}
}

// playEachStep requires that all members end up with the data that the DCS names, that a rollback
// finds the former data, and that two servers never acknowledge commits at once.
func (r *interrupted) playEachStep() {
	r.query(r.leader, "create table orders (n int)")
	ledger, err := judge.NewLedger(r.t.Context(), r.leader)
	r.must(err)
	r.must(ledger.Start(r.t.Context(), writers.Options{Slower: 50}))
	defer ledger.Finish()
	switchSteps := leaderSwitchSteps
	if r.onStandby {
		switchSteps = standbySwitchSteps
	}
	for _, step := range slices.Concat(preparationSteps, switchSteps) {
		isRestored := r.play(step, "--to", r.makeTarget())
		if slices.Contains(switchSteps, step) {
			if !isRestored {
				r.ctl("restore", "--force", "--to", r.makeTarget())
				r.checkOrders(restoredOrders)
			}
			isRestored = r.play(step, "--rollback")
		}
		if isRestored {
			r.ctl("restore", "--rollback", "--force")
			r.checkOrders(formerOrders)
		}
		r.finish()
	}
	_, err = ledger.OneWriter()
	r.must(err)
}

// makeTarget takes a backup, and returns a time at which orders had the first of its two rows.
func (r *interrupted) makeTarget() string {
	r.query(r.leader, "truncate orders")
	r.backUp()
	r.query(r.leader, "insert into orders values (1)")
	target := r.now()
	r.query(r.leader, "insert into orders values (2)")
	r.checkOrders(formerOrders)
	return target
}

// play runs tanistctl restore into the accident. It reports whether the restored data are in use.
func (r *interrupted) play(step string, args ...string) (isRestored bool) {
	victim, before := r.leader, r.record().ID
	if r.onStandby {
		victim = r.standby(r.leader)
	}
	seen := map[*testcluster.Node]int{victim: len(victim.Log())}
	if step == "rule=vacant.acquire" || step == "rule=follow.start" { // a rollback may change the roles
		for _, n := range r.Nodes {
			seen[n] = len(n.Log())
		}
	}
	command := r.begin(args...)
	r.mustDo(func(ctx context.Context) error {
		return testcluster.AwaitEvery(ctx, time.Millisecond, step, func(context.Context) error {
			for n, offset := range seen {
				if strings.Contains(n.Log()[offset:], step) {
					victim = n
					return nil
				}
			}
			return fmt.Errorf("the command says: %s", command.Log())
		})
	})
	if r.disks == nil {
		_ = command.Signal(os.Kill) // it may have ended
	}
	r.strike(r, victim)
	r.awaitOutcome()
	last := r.record()
	isRestored = last.ID != "" && last.Undoes == "" && (last.ID != before || args[0] == "--rollback")
	r.t.Logf("%s at %q on %s: switched=%v, restored=%v", args[0], step, victim.Name, last.ID != before, isRestored)
	r.checkOrders(map[bool]string{false: formerOrders, true: restoredOrders}[isRestored])
	r.checkNoCopyIsLeft()
	return isRestored
}

// begin starts tanistctl restore.
func (r *interrupted) begin(args ...string) *testcluster.Program {
	command, err := r.StartProgram(fmt.Sprint("restore", len(r.commands)),
		append([]string{r.Programs.Tanistctl(), "-c", r.leader.ConfigFile, "restore", "--force"}, args...)...)
	r.must(err)
	r.commands = append(r.commands, command)
	return command
}

// awaitOutcome lets the agents complete or drop a requested switch, and then deletes unused copies.
func (r *interrupted) awaitOutcome() {
	for _, command := range r.commands {
		eventually(r.t, "the command ends", func() (bool, string) { return !command.Running(), command.Log() })
	}
	eventually(r.t, "a leader has no request for a switch", func() (bool, string) { // else the refusal is another
		out, _, _ := r.Ctl(r.t.Context(), "restore", "--to", "latest", "--member", "nobody")
		return strings.Contains(out, "stays the leader"), out
	})
	eventually(r.t, "the copies are deleted", func() (bool, string) {
		out, code, _ := r.Ctl(r.t.Context(), "restore", "--cancel")
		return code == 0 && strings.Count(out, "no restored copy is left") == len(r.Nodes), out
	})
}

// fillDisk keeps the victim's disk full until a primary accepts writes: by itself, or after the
// command that explain names. If only the victim has the last commits, that command asks for space
// or for consent to their loss, and gets the space.
func (r *interrupted) fillDisk(victim *testcluster.Node) {
	seen, command := len(victim.Log()), r.commands[len(r.commands)-1]
	var rollback *testcluster.Program
	r.must(victim.FreezeAgent())
	r.must(r.disks[victim].Fill())
	r.must(victim.ThawAgent())
	eventually(r.t, "a primary accepts writes", func() (bool, string) {
		out, _, _ := r.Ctl(r.t.Context(), "explain")
		hasFailed := strings.Contains(strings.ToLower(victim.Log()[seen:]), "no space left on device")
		if rollback != nil && needsSpace.MatchString(rollback.Log()) {
			r.t.Log("the rollback says: ", rollback.Log())
			return true, ""
		}
		isNamed := hasFailed && strings.Contains(out, "tanistctl restore --rollback")
		if isNamed && (rollback == nil || !rollback.Running()) {
			r.t.Log("explain names the rollback")
			rollback = r.begin("--rollback")
		}
		if rollback != nil {
			out += rollback.Log()
		}
		return (hasFailed || !command.Running()) && r.isSettled(), out
	})
	r.must(r.disks[victim].Free())
	r.ctl("reload", r.Scope, "--force") // it ends the pause before the next attempt
	// A leader that still sees a full disk may hand over later.
	eventually(r.t, "the victim has seen the free space", func() (bool, string) {
		out, code, _ := r.Ctl(r.t.Context(), "explain")
		return code == 0 && !strings.Contains(out, "[disk-full"), out
	})
}

var needsSpace = regexp.MustCompile(`cannot be promoted at the moment|accept the loss with --member`)

// isSettled reports whether no restore is in progress, and a primary commits.
func (r *interrupted) isSettled() bool {
	ctx, cancel := context.WithTimeout(r.t.Context(), 10*time.Second)
	defer cancel()
	for _, n := range r.Nodes {
		if _, status, _ := n.Probe(ctx, "/restore"); strings.Contains(status, `"working"`) {
			return false
		}
	}
	if request, err := r.Store.Get(ctx, r.Key("restore-request")); request != nil || err != nil {
		return false
	}
	leader, _ := r.Leader(ctx) // it is nil after an error
	return leader != nil && leader.Exec(ctx, "select pg_logical_emit_message(true, 'test', '')") == nil
}

// finish deletes the former data. That must also work on a full disk.
func (r *interrupted) finish() {
	disk := r.disks[r.standby(r.leader)]
	if disk != nil {
		r.must(disk.Fill())
	}
	r.ctl("restore", "--finish", "--force")
	if disk != nil {
		r.must(disk.Free())
	}
	r.checkNoFormerDataAreLeft()
	r.checkOrders(formerOrders)
}

func (r *interrupted) checkOrders(want string) {
	r.t.Helper()
	r.leader = r.awaitHealthy()
	for _, n := range r.Nodes {
		r.awaitQuery(n, want, ordersQuery)
	}
}

// record is the value of /restore, or zero.
func (r *interrupted) record() (last dcs.Restore) {
	kv, err := r.Store.Get(r.t.Context(), r.Key("restore"))
	if r.must(err); kv != nil {
		r.must(json.Unmarshal([]byte(kv.Value), &last))
	}
	return last
}
