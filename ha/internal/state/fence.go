package state

import "github.com/tanist-ha/tanist/postgres"

// IsGuarded reports whether the fence has acknowledged an order for the server that runs here, or for
// the one that is about to be started if none does. An order for a postmaster that has died is none
// for its successor. A node without a fence has nobody to ask.
func (v *View) IsGuarded() bool {
	f, pm := &v.Fence, v.Local.Obs.Postmaster
	switch {
	case !v.Self.Fenced:
		return true
	case !f.Armed || f.Dismissed:
		return false
	case f.Order.Postmaster == nil:
		return pm == nil || v.StartsAsPrimary()
	}
	return pm != nil && *pm == *f.Order.Postmaster
}

// StartsAsPrimary reports whether a server is being started that will be writable: the fence knows
// it by its process, we perhaps not yet.
func (v *View) StartsAsPrimary() bool {
	return v.Task != nil && v.Task.Task.Kind == postgres.TaskStart && v.Task.Task.AsPrimary
}
