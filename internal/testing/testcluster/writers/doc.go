//go:build linux

// Package writers provides clients that check a cluster's guarantees. They commit numbered rows
// continuously, and record which server acknowledged each row and when. Each server gets one client
// with a persistent connection and one that reconnects for each row. Another client lists all
// hosts.
//
// The records give the longest write outage (Longest of Outages), the time during which two servers
// certainly acknowledged commits (TwoServers), and the acknowledged rows that are missing (Lost of
// Present).
//
//	w, err := writers.Start(ctx, cluster)
//	... // inject faults
//	w.Finish()
//	two := writers.TwoServers(w.Acks, len(cluster.Nodes))
package writers
