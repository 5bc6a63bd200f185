package instance

import (
	"context"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// slotCreationTimeout bounds slot creation in a task that can no longer be cancelled. KeepSlots
// creates the missing slots later.
const slotCreationTimeout = 10 * time.Second

// KeepSlots applies o. It implements ha.SlotKeeper. If creating or advancing a logical slot
// outlasts ctx, the work continues in the background. If it then fails, the next call that requests
// it returns the error.
func (i *Instance) KeepSlots(ctx context.Context, o postgres.SlotOrder) error {
	return i.slots.Change(ctx, o, func(name string, _ bool) bool { return slices.Contains(o.Drop, name) })
}

// EnsureSlots creates and drops physical slots so that, apart from slots in use, exactly those in
// want exist.
//
// Deprecated: it drops slots that others have made. Use KeepSlots.
func (i *Instance) EnsureSlots(ctx context.Context, want []string) error {
	shouldDrop := func(name string, physical bool) bool { return physical && !slices.Contains(want, name) }
	return i.slots.Change(ctx, postgres.SlotOrder{Members: want}, shouldDrop)
}
