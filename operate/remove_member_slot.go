package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/internal/input/document"
	"github.com/tanist-ha/tanist/postgres"
)

// Members keep the slot of an absent member for member_slots_ttl, and create it again if somebody
// drops it. But they drop a permanent slot as soon as it leaves the configuration. So releaseSlot
// names the slot there, and takes it out again. A shorter member_slots_ttl would also cost all
// other absent members their WAL.

const (
	// slotsInterval is how often the members are asked for their slots, which runs their checks.
	slotsInterval = 500 * time.Millisecond
	// dropTimeout bounds the wait for one attempt.
	dropTimeout = 4 * time.Second
	// dropAttempts allows for a member that reads the store before it has observed its own drop. It
	// takes the slot for that of a newly absent member, and creates it again.
	dropAttempts = 5
)

// releaseSlot has all members drop the slot of an absent member.
func (c *Cluster) releaseSlot(ctx context.Context, member string, report reporter) error {
	keys, err := c.load(ctx)
	if err != nil || sharesSlot(keys, member) {
		return err
	}
	slot := postgres.SlotName(member)
	entry, err := findSlotEntry(keys.Config, slot)
	if err != nil {
		return err
	}
	holders, unknown := c.slotHolders(ctx, keys, slot)
	if entry.exists || len(holders) > 0 || slices.Contains(keys.Status.RetainSlots, slot) {
		if unknown, err = c.dropSlot(ctx, keys, slot); err != nil {
			return err
		}
		if len(unknown) == 0 {
			report.printf(Step, member, "the slot %s is dropped", slot)
		}
	}
	if len(unknown) > 0 && ctx.Err() == nil {
		report.printf(Warning, member, "no report of the slots on %s: %s may stay there for member_slots_ttl",
			strings.Join(unknown, ", "), slot)
	}
	return ctx.Err()
}

// dropSlot returns when no member has shown the slot twice in a row, and names those that do not
// say.
func (c *Cluster) dropSlot(ctx context.Context, keys dcs.Cluster, slot string) (unknown []string, err error) {
	var holders []string
	for range dropAttempts {
		if err := c.passThroughConfig(ctx, keys, slot); err != nil {
			return nil, err
		}
		wasGone := false
		isDropped, err := poll(ctx, slotsInterval, dropTimeout, func() (bool, error) {
			var now []string
			if now, unknown = c.slotHolders(ctx, keys, slot); len(now) > 0 {
				holders = now
			}
			staysGone := wasGone && len(now) == 0
			wasGone = len(now) == 0
			return staysGone, ctx.Err()
		})
		if isDropped || err != nil {
			return unknown, err
		}
	}
	return nil, fmt.Errorf("the slot %s is still on %s: it may be in use, or in ignore_slots",
		slot, strings.Join(holders, ", "))
}

// sharesSlot reports whether a present member streams through a slot of the same name.
func sharesSlot(keys dcs.Cluster, member string) bool {
	return slices.ContainsFunc(keys.Members, func(m dcs.Member) bool {
		return postgres.SlotName(m.Name) == postgres.SlotName(member)
	})
}

// slotHolders names the members that have the slot, and those that do not say.
func (c *Cluster) slotHolders(ctx context.Context, keys dcs.Cluster, slot string) (holders, unknown []string) {
	short, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	c.client.Poll(short, keys.Members) // a report shows the last observation, and this makes a new one
	for _, r := range doctor.Ask(ctx, c.get, keys.Members, doctor.Everything) {
		switch {
		case r.Server == nil:
			unknown = append(unknown, r.Member.Name)
		case slices.Contains(r.Server.Slots, slot):
			holders = append(holders, r.Member.Name)
		}
	}
	return holders, unknown
}

// passThroughConfig names the slot in the configuration until all members have seen that.
func (c *Cluster) passThroughConfig(ctx context.Context, keys dcs.Cluster, slot string) error {
	err := c.setSlotEntry(ctx, slot, true)
	if err == nil {
		c.askPending(ctx, keys.Members, askOnce) // the caller checks the result
		// A standby keeps a slot anew that the leader still lists.
		_, _, err = c.awaitKeys(ctx, leaderReaction(keys), func(keys dcs.Cluster) bool {
			return !slices.Contains(keys.Status.RetainSlots, slot)
		})
	}
	// An entry that stayed would keep WAL without a limit.
	return errors.Join(err, c.setSlotEntry(context.WithoutCancel(ctx), slot, false))
}

// setSlotEntry adds or deletes the entry of a permanent physical slot.
func (c *Cluster) setSlotEntry(ctx context.Context, slot string, wanted bool) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	_, err := poll(ctx, storePollInterval, noLimit, func() (bool, error) {
		keys, err := c.Keys(ctx)
		if err != nil {
			return false, err
		}
		entry, err := findSlotEntry(keys.Config, slot)
		if err != nil || entry.exists == wanted {
			return true, err
		}
		next, err := entry.toggledIn(keys.Config.Raw)
		if err == nil {
			err = c.keys.PutConfig(ctx, keys.Config.Version, next)
		}
		if errors.Is(err, dcs.ErrConflict) {
			return false, nil
		}
		return true, err
	})
	if err != nil {
		return fmt.Errorf("change the entry of the slot %s in the dynamic configuration: %w", slot, err)
	}
	return nil
}

// slotEntry is the place of a permanent slot in the dynamic configuration.
type slotEntry struct {
	section, slot string
	exists        bool
	isAlone       bool // no other slot is in the section
}

// findSlotEntry looks in the section that members read: older names of it come first.
func findSlotEntry(config *dcs.Config, slot string) (slotEntry, error) {
	if config == nil {
		return slotEntry{}, errors.New("the cluster has no dynamic configuration")
	}
	all, err := document.DecodeObject(config.Raw)
	if err != nil {
		return slotEntry{}, fmt.Errorf("read the dynamic configuration: %w", err)
	}
	for _, section := range []string{"permanent_replication_slots", "permanent_slots", "slots"} {
		slots, isMap := all[section].(map[string]any)
		if !isMap && all[section] != nil {
			return slotEntry{}, fmt.Errorf("%s in the dynamic configuration is no mapping", section)
		}
		if len(slots) == 0 {
			continue
		}
		value, exists := slots[slot]
		if fields, _ := value.(map[string]any); fields["database"] != nil || fields["plugin"] != nil {
			return slotEntry{}, fmt.Errorf("%s.%s in the dynamic configuration is a logical slot", section, slot)
		}
		return slotEntry{section: section, slot: slot, exists: exists, isAlone: len(slots) == 1}, nil
	}
	return slotEntry{section: "slots", slot: slot}, nil
}

// toggledIn returns the configuration with the entry, or without it if it exists.
func (e slotEntry) toggledIn(config []byte) (_ []byte, err error) {
	// A patch cannot delete an entry whose value is null, so it gets another value first.
	values := []string{fmt.Sprintf(`{%q:{"type":"physical"}}`, e.slot)}
	switch {
	case e.exists && e.isAlone:
		values = []string{"null"}
	case e.exists:
		values = append(values, fmt.Sprintf(`{%q:null}`, e.slot))
	}
	for _, value := range values {
		if config, _, err = document.Patch(config, fmt.Appendf(nil, `{%q:%s}`, e.section, value)); err != nil {
			return nil, err
		}
	}
	return config, nil
}
