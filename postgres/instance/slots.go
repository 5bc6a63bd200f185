package instance

import (
	"context"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// slotPatience bounds the creation of slots by a task that cannot be cancelled any more; KeepSlots
// makes up for it.
const slotPatience = 10 * time.Second

// KeepSlots does what o says. It implements ha.SlotKeeper. The creation or advance of a logical
// slot that takes longer than ctx goes on in the background. If it fails, the next call that asks
// for it returns the error.
func (i *Instance) KeepSlots(ctx context.Context, o postgres.SlotOrder) error {
	return i.slots.Change(ctx, o, func(name string, _ bool) bool { return slices.Contains(o.Drop, name) })
}

// EnsureSlots creates and drops physical slots so that exactly want exist among those that nobody
// uses.
//
// Deprecated: it drops slots that others have made. Use KeepSlots.
func (i *Instance) EnsureSlots(ctx context.Context, want []string) error {
	return i.slots.Change(ctx, postgres.SlotOrder{Members: want}, func(name string, physical bool) bool { return physical && !slices.Contains(want, name) })
}
