package postgres

// Leaves returns the position at which the WAL of a server at local diverges from that of up. The
// WAL after it is lost when the server becomes a standby of up. The result is false if the position
// cannot be determined.
func Leaves(local Standing, up Lineage) (LSN, bool) {
	if point, ok := historyFork(local, up.History); ok {
		return point, true
	}
	tl := local.Position.Timeline
	if tl == up.Timeline {
		return up.LSN, up.LSN != 0
	}
	if point, ok := local.History.SwitchPoint(up.Timeline); ok {
		return point, true
	}
	if point, ok := up.History.SwitchPoint(tl); ok || len(local.History) == 0 {
		return point, ok
	}
	// The histories agree, and neither has the other's timeline: both began at the same position.
	return local.History[len(local.History)-1].LSN, true
}
