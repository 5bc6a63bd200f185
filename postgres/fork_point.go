package postgres

// Leaves returns the position at which the WAL of a server at local diverges from that of up. The
// WAL after it is lost when the server becomes a standby of up. The result is false if the position
// cannot be determined.
func Leaves(local Standing, up Lineage) (LSN, bool) {
	if point, ok := historyFork(local, up.History); ok {
		return point, true
	}
	switch tl := local.Position.Timeline; {
	case tl == up.Timeline:
		return up.LSN, up.LSN != 0
	case tl > up.Timeline:
		return local.History.SwitchPoint(up.Timeline)
	default:
		return up.History.SwitchPoint(tl)
	}
}
