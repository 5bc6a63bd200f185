package hatest

// checkConsumer checks that no former primary sends a logical consumer what the next leader may
// lack (safety 16). That is not promised if it knew of no other member, or in a standby cluster.
func (w *World) checkConsumer(n *node) {
	if !n.server.DecodeOwnWAL() || w.source != nil {
		return
	}
	if a := n.agent; a != nil && len(a.machine.View().Store.Cluster.Members) > 1 {
		w.violate("%s is open as a standby, and its failover slot sends WAL that only it may have", n.name)
	}
}
