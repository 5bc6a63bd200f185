// Package version holds the version numbers of this module's programs.
package version

const (
	// Release is tanist's own version.
	Release = "0.3.0"
	// Patroni is the version of Patroni whose configuration, keys and REST API this release speaks.
	// Members publish it, because Patroni's members and users' tools parse it and change their
	// behaviour by it.
	Patroni = "4.1.4"
)
