package state

// IsLaneFree reports whether a lane can take an action.
func (v *View) IsLaneFree(l Lane) bool { return v.Lanes[l].ID == 0 }
