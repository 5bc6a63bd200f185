// Package flight keeps the flight record of a node: every event that it received, the decision that
// followed, and the requests of that decision. The record answers "why did it fail over last
// night?", and this release or a later one can make the same decisions again.
//
// A [Recorder] is an ha.Recorder. It holds the newest entries in memory, and writes all of them to
// a file if one is named:
//
//	rec, err := flight.Open(flight.Options{File: "/var/log/tanist/n1.flight", Logger: log})
//	node, err := ha.NewNode(ha.Config{Recorder: rec, …})
//	…
//	defer rec.Close()
//
// [Read] brings the entries of a file back, and ha.Replay recomputes them:
//
//	entries, _, err := flight.Read(file)
//	for _, d := range ha.Replay(entries) {
//		fmt.Println(d)
//	}
//
// # The file
//
// It is JSON, one entry per line. Zero fields are left out, times are RFC 3339, and durations are
// strings like "30s". A value of an interface type (event, action, command) is wrapped in an object
// with the name of its type. Fields have their Go names, so a new field appears automatically.
// Unknown fields are ignored.
//
// A record begins with a checkpoint, the whole view of the node, and has more of them on the way.
// Where entries are missing (the disk was slow or full, the file was rotated) a replay continues
// with the next checkpoint.
//
// # What it costs
//
// Record never blocks: entries that the disk does not take in time are dropped, and counted. The
// file holds what the node knows: settings of the server, addresses and the cluster's
// configuration. Only its owner can read it. It has no passwords of the agent. Stars replace the
// arguments of commands, and values whose name marks them as secret.
package flight
