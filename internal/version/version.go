// Package version holds the version numbers of this module's programs.
package version

const (
	// Release is tanist's own version.
	Release = "0.8.0"
	// Patroni is the version of Patroni whose configuration, keys and REST API this release speaks.
	// Members publish it, because Patroni's members and users' tools parse it and change their
	// behaviour by it.
	Patroni = "4.1.4"
)

// build is the version of the package or archive that holds this program. `make dist` sets it.
var build string

// BuildSuffix returns what `--version` adds for a build of `make dist` that is not the release
// itself, and otherwise "".
func BuildSuffix() string {
	if build == "" || build == Release {
		return ""
	}
	return ", build " + build
}
