package hatest

// Resized is the profile of all faults in a cluster whose operator changes max_connections over and
// over. Each server takes the new value when it starts; a standby whose primary has more than it
// has itself pauses its replay, until a restart.
const Resized Profile = "resized"

// changeMaxConnections sets max_connections in the dynamic configuration.
func (w *World) changeMaxConnections() {
	w.servers.MaxConnections = 100 * (1 + w.rng.IntN(4))
	w.logf("an operator sets max_connections to %d", w.servers.MaxConnections)
}
