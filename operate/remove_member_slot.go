package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/postgres"
)

// slotsInterval is how often the members are asked for their slots, which runs their checks.
const slotsInterval = 500 * time.Millisecond

// releaseSlot waits until the members have dropped the slot of a member whose removal is recorded.
func (c *Cluster) releaseSlot(ctx context.Context, member string, report reporter) error {
	keys, err := c.load(ctx)
	if err != nil || sharesSlot(keys, member) {
		return err
	}
	slot := postgres.SlotName(member)
	if err := c.deleteSlotEntry(ctx, slot); err != nil {
		return fmt.Errorf("delete the slot %s from the dynamic configuration: %w", slot, err)
	}
	able, unable := splitByRemoval(keys)
	c.askPending(ctx, able, askOnce) // they read the store for it, which saves a loop_wait

	if isKeptByStrictMode(keys, member) { // logical consumers may have to wait for its slot
		report.printf(Warning, member, "%s stays in /sync, and may keep its slot, until another standby takes its "+
			"place; in strict mode, commits wait while no synchronous standby streams", member)
		return nil
	}
	var holders, unknown []string
	// The leader goes first, and the standbys follow its /status.
	isDropped, err := poll(ctx, slotsInterval, 2*leaderReaction(keys), func() (bool, error) {
		holders, unknown = c.slotHolders(ctx, able, slot)
		return len(holders) == 0, ctx.Err()
	})
	switch {
	case err != nil:
		return err
	case !isDropped:
		return fmt.Errorf("the slot %s is still on %s: it may be in use, or in ignore_slots",
			slot, strings.Join(holders, ", "))
	case len(unknown)+len(unable) == 0:
		report.printf(Step, member, "no member has the slot %s any more", slot)
	}
	if len(unknown) > 0 {
		report.printf(Warning, member, "no report of the slots on %s: the slot %s may still be there",
			strings.Join(unknown, ", "), slot)
	}
	if len(unable) > 0 {
		report.printf(Warning, member, "the slot %s stays on %s for member_slots_ttl: only tanist 0.4.0 or later "+
			"drops it at once, and only if the leader also runs such a version",
			slot, strings.Join(unable, ", "))
	}
	return nil
}

// splitByRemoval returns the members that drop the slot of a removed member, and names the others.
// A standby keeps the slots that its leader keeps.
func splitByRemoval(keys dcs.Cluster) (able []dcs.Member, unable []string) {
	knowsRemovals := func(m *dcs.Member) bool {
		return m != nil && m.Data.Tanist != "" && m.Data.Tanist != "0.3.0" && !isBeforeRelease030(m.Data.Tanist)
	}
	for _, m := range keys.Members {
		if knowsRemovals(&m) && knowsRemovals(keys.Member(keys.LeaderName())) {
			able = append(able, m)
		} else {
			unable = append(unable, m.Name)
		}
	}
	return able, unable
}

// sharesSlot reports whether a present member streams through a slot of the same name.
func sharesSlot(keys dcs.Cluster, member string) bool {
	return slices.ContainsFunc(keys.Members, func(m dcs.Member) bool {
		return postgres.SlotName(m.Name) == postgres.SlotName(member)
	})
}

// slotHolders names the members that have the slot, and those that do not say.
func (c *Cluster) slotHolders(ctx context.Context, members []dcs.Member, slot string) (holders, unknown []string) {
	short, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	c.client.Poll(short, members) // a report shows the last observation, and this makes a new one
	for _, r := range doctor.Ask(ctx, c.get, members, doctor.Everything) {
		switch {
		case r.Server == nil:
			unknown = append(unknown, r.Member.Name)
		case slices.Contains(r.Server.Slots, slot):
			holders = append(holders, r.Member.Name)
		}
	}
	return holders, unknown
}

// deleteSlotEntry takes a physical slot out of the permanent ones, which keep WAL without a limit.
func (c *Cluster) deleteSlotEntry(ctx context.Context, slot string) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	_, err := poll(ctx, storePollInterval, noLimit, func() (bool, error) {
		keys, err := c.Keys(ctx)
		if err != nil || keys.Config == nil {
			return true, err
		}
		next, err := withoutSlotEntry(keys.Config.Raw, slot)
		if err == nil && next != nil {
			err = c.keys.PutConfig(ctx, keys.Config.Version, next)
		}
		if errors.Is(err, dcs.ErrConflict) {
			return false, nil
		}
		return true, err
	})
	return err
}

// withoutSlotEntry returns the configuration without that physical slot, or nil if it has none.
func withoutSlotEntry(config []byte, slot string) (next []byte, err error) {
	all, err := document.DecodeObject(config)
	if err != nil {
		return nil, err
	}
	for _, section := range []string{"permanent_replication_slots", "permanent_slots", "slots"} {
		slots, _ := all[section].(map[string]any)
		value, exists := slots[slot]
		if fields, _ := value.(map[string]any); !exists || fields["database"] != nil || fields["plugin"] != nil {
			continue
		}
		// A patch cannot delete an entry whose value is null, so it gets another value first.
		for _, value := range []string{"true", "null"} {
			config, _, err = document.Patch(config, fmt.Appendf(nil, `{%q:{%q:%s}}`, section, slot, value))
			if err != nil {
				return nil, err
			}
		}
		next = config
	}
	return next, nil
}
