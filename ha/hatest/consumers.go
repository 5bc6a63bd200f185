package hatest

// checkConsumer checks that no former primary sends a logical consumer what the next leader may
// lack (safety 16). That is not promised in a standby cluster.
func (w *World) checkConsumer(n *node) {
	if !n.server.DecodeOwnWAL() || w.source != nil || n.startedAlone && w.exempt(exemptLoneLeader) {
		return
	}
	w.violate("%s is open as a standby, and its failover slot sends WAL that only it may have", n.name)
}
