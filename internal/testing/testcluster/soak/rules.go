//go:build linux

package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// rareRule is one that the simulator does not fire: ha/hatest/testdata/unfired.txt lists them. Each
// has a history that fires it on real servers, or a reason why it has none.
type rareRule struct {
	id           ha.RuleID
	history      history
	outage       ruleOutage // the limit of its cell
	surroundings []string
	whyNoCell    string
}

// ruleOutage counts ttls, because the ttl depends on the store.
type ruleOutage struct {
	ttls    int
	besides time.Duration
}

// history leads to a rule, and back to a whole cluster. It may wait for the rule by calling fired.
type history func(c *cluster, ctx context.Context, fired step) error

func rareRules() []rareRule { return slices.Concat(rulesWithCells(), rulesWithoutCells()) }

func rulesWithCells() []rareRule {
	var (
		none     = ruleOutage{0, hiccup}
		handover = ruleOutage{0, hiccup + standbyChange}
		failover = ruleOutage{1, handover.besides}
		// The first successor keeps the leader key in vain.
		secondFailover = ruleOutage{2, handover.besides}
		// A standby terminates its queries only when commits have been blocked for 5 s.
		blockedFailover = ruleOutage{1, handover.besides + 5*time.Second}
	)
	by := func(id ha.RuleID, h history, outage ruleOutage, surroundings ...string) rareRule {
		return rareRule{id: id, history: h, outage: outage, surroundings: surroundings}
	}
	return []rareRule{
		by("pulse.slots", playing((*cluster).useSlot), handover),
		by("follow.slots", playing((*cluster).useSlot), handover, "postgres16"), // 17 needs no restart
		by("start.slot-taken", (*cluster).nameMemberLikeAnother, none, embeddedEtcd),
		by("start.data-unusable", (*cluster).giveDataToRoot, none),
		by("start.volume-missing", (*cluster).loseTablespace, none),
		by("start.unclustered", withForeignData(false), none),
		by("start.other-cluster", withForeignData(true), none),
		by("start.found-stopping", (*cluster).stopByHandInVain, none),
		by("found.failed", (*cluster).mistypeInitdb, none),
		by("empty.remains", (*cluster).killFounder, none),
		by("order.slow", (*cluster).restartImpatiently, none),
		by("order.make-room", (*cluster).reinitTwice, none),
		by("pulse.old-sender", (*cluster).powerCycleStandby, none),
		by("follow.unopened", (*cluster).failOverAmidSavepoints, failover),
		by("pulse.switch-wal", inScene(largeRecord, primaryLost), failover),
		by("follow.unfinished-record", inScene(hugeRecord, primaryLost), failover),
		by("vacant.starved", (*cluster).failOverToStarved, failover),
		by("busy.hung", (*cluster).hangInPromotion, secondFailover),
		by("vacant.stopped-first", (*cluster).bootStandbysFirst, failover, embeddedEtcd),
		by("busy.sync", (*cluster).loseStandbyBeforeStop, failover, strictMode),
		by("sync.prompt", lastStandby(fault.HostCut), handover, strictMode),
		by("follow.reconnect", lastStandby(fault.HostCut), handover, strictMode),
		by("sync.old-sender", lastStandby(fault.PowerCut), failover, strictMode),
		by("follow.archive-slow", (*cluster).switchOverWithSlowArchive, failover, strictMode),
		by("follow.replay-blocked", (*cluster).failOverBehindReports, blockedFailover, strictMode),
		by("leader.catalog-locked", inScene(vacuumCatalog, lastStandbyAway), failover, strictMode),
		by("vacant.reload-ignored", (*cluster).failOverToTypos, secondFailover, strictMode),
	}
}

func rulesWithoutCells() (rules []rareRule) {
	because := func(why string, ids ...ha.RuleID) {
		for _, id := range ids {
			rules = append(rules, rareRule{id: id, whyNoCell: why})
		}
	}
	because("the hosts have no watchdog, because a test must not reset the real machine",
		"watchdog.refused", "shutdown.watchdog")
	because("needs a DCS that is restored or loses keys, against assumptions A1 and A8",
		"pause.config", "member.config", "vacant.pause-lost", "pulse.older-config", "follow.unrecorded")
	because("needs a second cluster that takes over the keys of ours", "wiped.foreign", "follow.unrelated")
	because("needs a primary that is started by hand on a snapshot, against assumptions A5 and A12", "start.forked")
	because("needs a major upgrade by hand that leaves a member out", "start.former-data")
	because("needs a standby cluster whose leader is rewound or diverges, and the soak's has a single host",
		"task.incomplete", "leader.incomplete", "empty.give-up-key", "remote.start-failed")
	because("needs a standby cluster that has only an archive, and the soak's streams", "leader.restore-fails")
	because("needs the loss of every data directory beside a DCS that survives", "empty.restore")
	because("needs reads that hang, and the hosts' disks can only hold up writes", "start.slow-read-sync")
	because("needs a fault between the election and the promotion, which no cell can aim at",
		"leader.starved", "leader.unfinished-record")
	because("needs a fault in the moment before a new copy is consistent, and a second one after it",
		"follow.incomplete", "follow.found-starting")
	because("needs a primary that crashes while failsafe mode carries it through an outage of the DCS",
		"failsafe.over")
	return rules
}

// ruleCells are named rule/RULE. Each fails unless its rule fires.
func ruleCells() (cells []cell) {
	for _, r := range rulesWithCells() {
		play := func(c *cluster, ctx context.Context) error {
			fired := c.awaiting("the rule "+string(r.id), func(context.Context) error {
				if err := c.noteFiredRules(); err != nil || slices.Contains(c.round.rules, r.id) {
					return err
				}
				return errors.New("it has not fired")
			})
			c.limitOutage(time.Duration(r.outage.ttls)*c.ttl + r.outage.besides)
			return runSteps(ctx, c.catchUp, func(ctx context.Context) error { return r.history(c, ctx, fired) }, fired)
		}
		cells = append(cells, quietCell("rule/"+string(r.id), play, r.surroundings...))
	}
	return cells
}

// printRules says how many rules the rounds have fired, and names those that no simulation fires
// either.
func printRules(out io.Writer, rounds []Round) {
	fired, all := map[ha.RuleID]bool{}, ha.StandardRules().IDs()
	for _, r := range rounds {
		for _, id := range r.Rules {
			fired[id] = slices.Contains(all, id) // the binaries may be those of another release
		}
	}
	total := len(all)
	unfired := slices.DeleteFunc(all, func(id ha.RuleID) bool { return fired[id] })
	nowhere := slices.DeleteFunc(rareRules(), func(r rareRule) bool { return fired[r.id] })
	fmt.Fprintf(out, "%d of %d rules have fired. These %d fire neither here nor in the simulator:\n",
		total-len(unfired), total, len(nowhere))
	for _, r := range nowhere {
		fmt.Fprintf(out, "  %-25s %s\n", r.id, cmp.Or(r.whyNoCell, "its cell is rule/"+string(r.id)))
	}
}
