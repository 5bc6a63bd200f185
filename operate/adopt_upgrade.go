package operate

import (
	"cmp"
	"context"
	"errors"

	"github.com/tanist-ha/tanist/dcs"
)

// AdoptUpgradeOptions are the options of [Cluster.AdoptUpgrade] and [Cluster.CheckUpgrade].
type AdoptUpgradeOptions struct {
	// Member is this machine's member, whose data become the cluster's.
	Member string
	// DataDirectory is the one that pg_upgrade has made, or with Rollback one of the old version.
	DataDirectory DataDirectory
	// Rollback returns to the data from before the last upgrade.
	Rollback bool
	// AssumeStopped are members whose agents do not answer, and whose servers the caller has made
	// sure to be down.
	AssumeStopped []string

	// ListenAddresses are all on which the member's server listens, as host:port, or none.
	// If its agent does not answer, the server counts as down if each refuses a connection.
	ListenAddresses []string
	// APIURL is the member's api_url, for failsafe mode. If empty, it is taken from the store.
	APIURL string

	// Confirm, if set, is called between the checks and the change. Its error ends the call.
	// Progress has told by then what is replaced, and what a rollback loses.
	Confirm  func() error
	Progress func(Progress)
}

// AdoptUpgrade makes the data directory that pg_upgrade has made on this machine the cluster's. It
// is one step of docs/reference/major-upgrade-by-hand.md. The member must have been the last
// leader, and all servers must be stopped. It cannot tell whether pg_upgrade has succeeded: the
// caller must know that.
//
// It changes only the store, in one transaction. Afterwards resume the cluster, and restart the
// agents with the new programs and directories, this member's first. If the outcome is unknown,
// repeat the call: [AlreadyDone] then means success.
func (c *Cluster) AdoptUpgrade(ctx context.Context, o AdoptUpgradeOptions) error {
	keys, plan, err := c.checkAdoption(ctx, o)
	if err != nil {
		return err
	}
	reporter(o.Progress).printf(Step, o.Member, "%s", plan.summary)
	if o.Confirm != nil {
		if err := o.Confirm(); err != nil {
			return err
		}
		shown := plan
		if keys, plan, err = c.checkAdoption(ctx, o); err != nil {
			return err
		}
		if plan != shown {
			return changedMeanwhile()
		}
	}
	m, _ := memberNamed(keys, o.Member)
	apiURL := cmp.Or(o.APIURL, m.Data.APIURL, keys.Failsafe[o.Member])
	if apiURL == "" && len(keys.Failsafe) > 0 {
		return refuse(InvalidOptions, "failsafe mode needs the APIURL of %s, and the DCS does not have it", o.Member)
	}
	return c.putUpgrade(ctx, &keys, plan.record, apiURL)
}

// checkAdoption reads the data directory and the store, and asks the members.
func (c *Cluster) checkAdoption(ctx context.Context, o AdoptUpgradeOptions) (dcs.Cluster, upgradePlan, error) {
	keys, dir, err := c.loadForUpgrade(ctx, o)
	if err != nil {
		return keys, upgradePlan{}, err
	}
	plan, err := planUpgrade(&keys, c.name, o.Member, dir, o.Rollback)
	if err == nil {
		err = checkAgentsKnowUpgrades(&keys)
	}
	if err == nil {
		err = c.checkServersStopped(ctx, &keys, o)
	}
	return keys, plan, err
}

func (c *Cluster) loadForUpgrade(ctx context.Context, o AdoptUpgradeOptions) (dcs.Cluster, dataDir, error) {
	if o.Member == "" || o.DataDirectory.Path == "" {
		return dcs.Cluster{}, dataDir{}, refuse(InvalidOptions, "Member and DataDirectory are needed")
	}
	dir, err := o.DataDirectory.read(ctx)
	if err != nil {
		return dcs.Cluster{}, dir, err
	}
	keys, err := c.load(ctx)
	if err == nil && c.isReleasingKey(ctx, keys, o.Member) {
		keys, _, err = c.awaitKeys(ctx, 2*confirmTimeout(keys), func(keys dcs.Cluster) bool {
			return keys.Leader == nil
		})
	}
	return keys, dir, err
}

// isReleasingKey reports whether another member leads whose server was stopped in maintenance mode.
// It keeps the key for a loop_wait after that.
func (c *Cluster) isReleasingKey(ctx context.Context, keys dcs.Cluster, self string) bool {
	leader, ok := memberNamed(keys, keys.LeaderName())
	if !ok || leader.Name == self || !isPaused(keys) {
		return false
	}
	status, err := c.statusOf(ctx, leader)
	return err == nil && isDown(status.State)
}

// putUpgrade sends the transaction. If the reply is lost, a read shows whether it was applied.
func (c *Cluster) putUpgrade(ctx context.Context, prev *dcs.Cluster, u dcs.Upgrade, apiURL string) error {
	write, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	err := c.keys.PutUpgrade(write, prev, u, apiURL)
	switch {
	case errors.Is(err, dcs.ErrConflict):
		return changedMeanwhile()
	case !errors.Is(err, dcs.ErrUnknown):
		return err
	}
	keys, readErr := c.Keys(ctx)
	if readErr == nil && keys.Upgrade != nil {
		if u.Version = keys.Upgrade.Version; *keys.Upgrade == u {
			return nil
		}
	}
	return withHint(errors.Join(err, readErr), "the DCS may still apply the change: repeat the command, which is safe")
}
