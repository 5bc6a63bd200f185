//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// What these cells expect comes from the tables of failures in docs/store.md and
// docs/reference/dcs.md. A cluster has failsafe_mode, unless the name of the cell says otherwise.

const (
	// longestCommit leaves a busy machine time for one commit.
	longestCommit = 5 * time.Second
	// takeoverTime is what a failover may need besides the waits for keys: the election, the start
	// or the promotion, and HAProxy's checks.
	takeoverTime = 15 * time.Second
)

// storeCells plays each fault of a store on each store that can have it.
func storeCells() (cells []cell) {
	embedded, external := []string{embeddedEtcd}, []string{externalEtcd, consul, zooKeeper}
	all := slices.Concat(embedded, external)
	freezeAll := onServers((*cluster).serversFrozen, allServers...)
	faults := []struct {
		name   string
		stores []string
		play   action
	}{
		{"follower-lost", all, keepingPrimary(onServers((*cluster).serversLost, 1))},
		{"follower-frozen", all, keepingPrimary(onServers((*cluster).serversFrozen, 1))},
		{"leader-lost", all, keepingPrimary(onServers((*cluster).serversLost, 0))},
		{"leader-frozen", all, keepingPrimary(onServers((*cluster).serversFrozen, 0))},
		{"leader-lost-with-primary", external, (*cluster).loseBothLeaders},
		{"majority-lost", all, keepingPrimary(onServers((*cluster).serversLost, 0, 1))},
		{"majority-lost-no-failsafe", all, withoutFailsafe((*cluster).waitForStoreMajority)},
		{"all-frozen", without(all, []string{consul}), keepingPrimary(freezeAll)},
		{"all-frozen", []string{consul}, restartingPrimary(freezeAll)},
		{"brief-freeze-no-failsafe", all, withoutFailsafe(keepingPrimary((*cluster).freezeStoreBriefly))},
		{"slow-restart", all, keepingPrimary(onServers((*cluster).serversLost, allServers...))},
		{"quick-restart", all, keepingPrimary((*cluster).restartStore)},
		{"rolling-restart-no-failsafe", all, withoutFailsafe(keepingPrimary((*cluster).restartStoreServers))},
		{"primary-cut", all, keepingPrimary(cutting(func(c *cluster) *member { return c.Turn.Leader }))},
		{"primary-cut-no-failsafe", all, withoutFailsafe((*cluster).replaceCutPrimary)},
		{"standby-cut", all, keepingPrimary(cutting((*cluster).anyStandby))},
		{"session-ended", all, (*cluster).endLeaderSession},
		{"quota", []string{embeddedEtcd, externalEtcd}, keepingPrimary((*cluster).raiseQuotaAlarm)},
		{"wiped", []string{externalEtcd, zooKeeper}, keepingSettings(keepingPrimary((*cluster).wipeStore))},
		{"wiped", []string{consul}, keepingSettings(restartingPrimary((*cluster).wipeStore))},
		{"wiped", embedded, keepingSettings((*cluster).wipeEmbeddedEtcd)},
		{"restored", external, (*cluster).restoreStore}, // the guide forbids it for the embedded etcd
	}
	for _, store := range all {
		for _, f := range faults {
			if slices.Contains(f.stores, store) {
				x := newCell("store/"+store+"/"+f.name, onSettledStore(f.play), store)
				// A thawed leader of Consul tries for five minutes to end the agents' sessions.
				x.endsCluster = store == consul && (f.name == "leader-frozen" || f.name == "all-frozen")
				cells = append(cells, x)
			}
		}
	}
	return cells
}

// onSettledStore begins and ends a cell with a primary that holds its key, and needs no failsafe.
func onSettledStore(play action) action {
	return func(c *cluster, ctx context.Context) error {
		return runSteps(ctx, c.connectToStore, c.awaitVoters, c.awaitLeaderKey, c.awaitFailsafe(true),
			func(ctx context.Context) error { return play(c, ctx) }, c.awaitLeaderKey)
	}
}

// awaitVoters keeps the fault of the last cell from adding to that of the next one.
func (c *cluster) awaitVoters(ctx context.Context) error {
	if store, isConsul := c.Store.(*testcluster.Consul); isConsul {
		return c.Await(ctx, "all servers of Consul to vote", store.CheckVoters)
	}
	return nil
}

func (c *cluster) awaitLeaderKey(ctx context.Context) error {
	holdsKey := func(ctx context.Context) error {
		m := c.Turn.Leader
		key, errKey := c.Store.Get(ctx, c.Key("leader"))
		_, status, errStatus := m.Probe(ctx, "/patroni")
		switch err := errors.Join(errKey, errStatus); {
		case err != nil:
			return err
		case key == nil || key.Value != m.Name:
			return fmt.Errorf("%s is the primary, and the leader key is %+v", m.Name, key)
		case strings.Contains(status, "failsafe_mode_is_active"):
			return fmt.Errorf("%s is in failsafe mode", m.Name)
		}
		return nil
	}
	return runSteps(ctx, c.AwaitEtcdMembers, c.awaiting("the leader key", sequence(c.checkLeader, holdsKey)))
}

// awaitFailsafe waits for the key, because failsafe_mode has no effect until that is written.
func (c *cluster) awaitFailsafe(isOn bool) step {
	return c.awaiting("failsafe_mode to apply", func(ctx context.Context) error {
		key, err := c.Store.Get(ctx, c.Key("failsafe"))
		if err == nil && (key != nil && strings.Contains(key.Value, c.Turn.Leader.Name)) != isOn {
			return fmt.Errorf("its key is %+v", key)
		}
		return err
	})
}

// outlastKeys lets every lease and session expire that is not renewed from now on.
func (c *cluster) outlastKeys(ctx context.Context) error {
	return harness.Sleep(ctx, c.ttl+3*time.Second)
}

// keepingPrimary is for a fault that the clients must not notice.
func keepingPrimary(play action) action {
	return func(c *cluster, ctx context.Context) error {
		m := c.Turn.Leader
		before, _ := m.Postmaster()
		c.limitOutage(longestCommit)
		if err := errors.Join(play(c, ctx), c.awaitLeaderKey(ctx)); err != nil {
			return err
		}
		if after, isUp := m.Postmaster(); !isUp || after != before || c.Turn.Leader != m {
			return fmt.Errorf("the primary %s was stopped, although the manual says that it keeps running", m.Name)
		}
		return nil
	}
}

// restartingPrimary is for a fault that may cost the primary its lease, and so a new election.
func restartingPrimary(play action) action {
	return func(c *cluster, ctx context.Context) error {
		c.limitOutage(c.ttl + takeoverTime)
		return play(c, ctx)
	}
}

// withoutFailsafe gives the cluster Patroni's default for the length of a cell.
func withoutFailsafe(play action) action {
	return func(c *cluster, ctx context.Context) error {
		set := func(isOn bool) step {
			return sequence(c.tanistctl("edit-config", "--force", "-s", fmt.Sprint("failsafe_mode=", isOn)),
				c.awaitFailsafe(isOn))
		}
		return runSteps(ctx, set(false), func(ctx context.Context) error { return play(c, ctx) }, c.awaitLeaderKey,
			set(true))
	}
}

// keepingSettings requires that the agents write the dynamic configuration back into an empty
// store, and that a standby can then take the leader key.
func keepingSettings(play action) action {
	return func(c *cluster, ctx context.Context) error {
		before, err := c.RunCtl(ctx, "show-config")
		if err != nil {
			return err
		}
		isBack := func(ctx context.Context) error {
			after, err := c.RunCtl(ctx, "show-config")
			if err == nil && after != before {
				return fmt.Errorf("they were:\n%s\nand are:\n%s", before, after)
			}
			return err
		}
		return runSteps(ctx, func(ctx context.Context) error { return play(c, ctx) },
			c.awaiting("the settings to be back", isBack), c.awaiting("a switchover", c.excusedSwitchover))
	}
}

// excusedSwitchover leaves the switchover out of the outage of the store's fault.
func (c *cluster) excusedSwitchover(ctx context.Context) error {
	began := c.Ledger.Since()
	if err := runSteps(ctx, c.switchToStandby, c.awaitApplications); err != nil {
		return err
	}
	c.excuseSince(began)
	return nil
}

// onServers keeps the fault for longer than the ttl. Offset 0 is the store's leader.
func onServers(build func(*cluster, ...int) fault.Fault, offsets ...int) action {
	return func(c *cluster, ctx context.Context) error {
		servers, err := c.serversFromLeader(ctx, offsets...)
		if err != nil {
			return err
		}
		return c.duringStoreFault(build(c, servers...), c.outlastKeys)(ctx)
	}
}

func (c *cluster) serversFromLeader(ctx context.Context, offsets ...int) (servers []int, err error) {
	leader, err := c.storeLeader(ctx)
	for _, offset := range offsets {
		servers = append(servers, (leader+offset)%storeServers)
	}
	c.logf("server %d leads the store; the fault will hit %v", leader, servers)
	return servers, err
}

func cutting(victim func(*cluster) *member) action {
	return func(c *cluster, ctx context.Context) error {
		m := victim(c)
		isCut := func(ctx context.Context) error {
			if out, err := m.RunCtl(ctx, "show-config"); err == nil {
				return fmt.Errorf("%s still reads the DCS:\n%s", m.Name, out)
			}
			return nil
		}
		return c.duringStoreFault(c.cutFromStore(m), c.outlastKeys, isCut)(ctx)
	}
}

// freezeStoreBriefly stays well below the longest outage without an effect, which is 9 s on Consul.
func (c *cluster) freezeStoreBriefly(ctx context.Context) error {
	wait := func(ctx context.Context) error { return harness.Sleep(ctx, c.ttl/6) }
	return runSteps(ctx, c.duringStoreFault(c.serversFrozen(allServers...), wait), c.outlastKeys)
}

func (c *cluster) restartStore(ctx context.Context) error {
	return runSteps(ctx, c.duringStoreFault(c.serversRestarted(allServers...)), c.outlastKeys)
}

func (c *cluster) restartStoreServers(ctx context.Context) error {
	var steps []step
	for _, i := range allServers {
		steps = append(steps, c.duringStoreFault(c.serversRestarted(i)))
	}
	return runSteps(ctx, sequence(steps...), c.outlastKeys)
}

// loseBothLeaders may cost a second ttl, because a new leader of the store restarts all timers.
func (c *cluster) loseBothLeaders(ctx context.Context) error {
	leader, err := c.storeLeader(ctx)
	if err != nil {
		return err
	}
	c.round.isDisturbed = true
	c.limitOutage(2*c.ttl + takeoverTime)
	return c.duringStoreFault(fault.PowerCut, c.duringStoreFault(c.serversLost(leader), c.awaitTakeover))(ctx)
}

func (c *cluster) replaceCutPrimary(ctx context.Context) error {
	c.round.isDisturbed = true
	c.limitOutage(c.ttl + takeoverTime)
	return c.duringStoreFault(c.cutFromStore(c.Turn.Leader), c.awaitTakeover)(ctx)
}

// awaitTakeover waits until another member serves the clients.
func (c *cluster) awaitTakeover(ctx context.Context) error {
	old := c.Turn.Leader
	err := c.awaiting("another primary", sequence(c.checkLeader, func(context.Context) error {
		if c.Turn.Leader == old {
			return errors.New("it is still " + old.Name)
		}
		return nil
	}))(ctx)
	if err == nil {
		_, err = c.awaitServiceOrWait(ctx, false)
	}
	return err
}

// waitForStoreMajority expects a demotion. After the repair, the old leader key may need a ttl.
func (c *cluster) waitForStoreMajority(ctx context.Context) error {
	servers, err := c.serversFromLeader(ctx, 0, 1)
	if err != nil {
		return err
	}
	c.round.isDisturbed = true
	c.limitOutage(c.ttl + takeoverTime)
	defer c.excuseSince(c.Ledger.Since())
	return c.duringStoreFault(c.serversLost(servers...), c.outlastKeys, func(ctx context.Context) error {
		isWaiting, err := c.awaitServiceOrWait(ctx, true)
		if err == nil && !isWaiting {
			return errors.New("a primary accepts writes after its lease has expired")
		}
		return err
	})(ctx)
}

// endLeaderSession expects the primary to stop. Any member may win the election that follows.
func (c *cluster) endLeaderSession(ctx context.Context) error {
	m := c.Turn.Leader
	before, _ := m.Postmaster() // it has just passed its health check
	key, err := c.Store.Get(ctx, c.Key("leader"))
	if err != nil || key == nil {
		return errors.Join(errors.New("the leader key cannot be read"), err)
	}
	c.round.isDisturbed = true
	c.limitOutage(c.ttl + takeoverTime)
	c.logf("FAULT: the session %s of %s is ended", key.Session, m.Name)
	if err := c.Store.EndSession(ctx, key.Session); err != nil {
		return err
	}
	return c.Await(ctx, "the primary to stop", func(context.Context) error {
		if pid, _ := m.Postmaster(); pid == before {
			return errors.New("it runs")
		}
		return nil
	})
}

// quotaAlarm is what both kinds of etcd have.
type quotaAlarm interface {
	SetQuotaAlarm(ctx context.Context, server int, isRaised bool) error
}

// raiseQuotaAlarm leaves it to the embedded etcd to disarm its alarm, which it may do at any time.
func (c *cluster) raiseQuotaAlarm(ctx context.Context) error {
	set := func(isRaised bool) step {
		return func(ctx context.Context) error { return c.Store.(quotaAlarm).SetQuotaAlarm(ctx, 0, isRaised) }
	}
	if c.store == nil {
		write := func(ctx context.Context) error { return c.Store.Put(ctx, "/probe", "") }
		return runSteps(ctx, set(true), c.outlastKeys, c.awaiting("etcd to accept writes", write))
	}
	isReported := func(ctx context.Context) error {
		d, err := c.Turn.Leader.Diagnose(ctx)
		isRefusal := func(f finding.Finding) bool { return f.Kind == finding.StoreRefusesWrites }
		if !slices.ContainsFunc(d.Findings, isRefusal) {
			return errors.Join(fmt.Errorf("it has only %v", d.Findings), err)
		}
		return nil
	}
	return runSteps(ctx, set(true), c.outlastKeys, c.awaiting("doctor to report the alarm", isReported), set(false))
}

func (c *cluster) wipeStore(ctx context.Context) error {
	wipe := func(context.Context) error { return c.Store.Wipe() }
	steps := []step{c.duringStoreFault(c.serversLost(allServers...), wipe)}
	if c.Has(externalEtcd) {
		steps = append(steps, c.requirePasswords)
	}
	return runSteps(ctx, append(steps, c.outlastKeys)...)
}

// wipeEmbeddedEtcd expects the agents to wait for etcd recover, and list to name that command.
func (c *cluster) wipeEmbeddedEtcd(ctx context.Context) error {
	c.round.stopsService.Store(true)
	c.limitOutage(defaultTTL + takeoverTime)
	began := c.Ledger.Since()
	var stop, start []step
	for _, m := range append(c.Others(c.Turn.Leader), c.Turn.Leader) {
		wipe := func(context.Context) error { return os.RemoveAll(m.DataDir + ".etcd") }
		stop, start = append(stop, stopService(m)), append(start, wipe, startService(m))
	}
	err := runSteps(ctx, sequence(stop...), sequence(start...),
		c.awaiting("list to name the way back", c.checkNamesRecovery), c.ctlOnce("etcd", "recover", "--force"))
	c.excuseSince(began)
	c.AllowNotice(finding.ArchiveGap, "pg_receivewal") // a recovered DCS skips timeline numbers
	return errors.Join(err, c.awaitLeaderKey(ctx))
}

// defaultTTL is how long an agent waits that finds an empty DCS.
const defaultTTL = 30 * time.Second

// restoreStore brings back a leader key that names the former primary. The election may come one
// ttl after that key has expired.
func (c *cluster) restoreStore(ctx context.Context) error {
	store := c.Store.(testcluster.Restorable)
	if err := runSteps(ctx, store.TakeSnapshot, c.switchToStandby, c.catchUp, c.awaitApplications); err != nil {
		return err
	}
	c.round.isDisturbed = true
	c.limitOutage(2*c.ttl + takeoverTime)
	restore := func(context.Context) error { return store.RestoreSnapshot() }
	return runSteps(ctx, c.duringStoreFault(c.serversLost(allServers...), restore), c.outlastKeys)
}
