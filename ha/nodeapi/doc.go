// Package nodeapi defines the values that a program exchanges with a node of package ha:
//
//   - [Settings] and its parts, which the program fills in.
//   - The commands, such as [Restart] and [Reinitialize], and their replies.
//   - What the ports take and return, such as [PeerAnswer] and [FenceOrder].
//   - The parts of a node's status, such as [Authority] and [Reason].
//
// Package ha has an alias for each type: ha.Settings and [Settings] are the same, and a program
// need not import this package. The types are defined here because the node's rules use them too,
// and ha imports the rules.
package nodeapi
