package state

// Free reports whether a lane can take an action.
func (v *View) Free(l Lane) bool { return v.Lanes[l].ID == 0 }
