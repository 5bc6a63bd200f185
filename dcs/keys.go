package dcs

import "strings"

// The keys of a cluster, below its prefix. They are Patroni's.
const (
	keyInitialize   = "initialize"
	keyLeader       = "leader"
	keyConfig       = "config"
	keyMembers      = "members/"
	keyStatus       = "status"
	keyLegacyOptime = "optime/leader" // written by Patroni before 2.1
	keyFailover     = "failover"
	keyHistory      = "history"
	keySync         = "sync"
	keyFailsafe     = "failsafe"

	// The remaining keys are tanist's own. Patroni ignores keys that it does not know.

	// keyNews names the member that last changed more than its position, see
	// Client.needsMemberWatch.
	keyNews    = "news"
	keyEvents  = "events"  // see Event
	keyLeft    = "left/"   // see Departure
	keyTanist  = "tanist"  // see Reserved
	keyUpgrade = "upgrade" // see Upgrade

	keyRenewal  = "tanist-renewal" // see Renewal
	keyVerified = "verified"       // see Verified
	keyBackups  = "backups"        // see Backups
	keyRoster   = "tanist-roster"  // see RosterEntry

	keyRestore        = "restore"         // see Restore
	keyRestoreRequest = "restore-request" // see RestoreRequest
	keyUpgradeRequest = "upgrade-request" // see UpgradeRequest
)

// DefaultNamespace is where Patroni keeps its clusters by default.
const DefaultNamespace = "service"

// Prefix is the folder of a cluster, "/namespace/scope/", with repeated slashes squeezed. An empty
// namespace is DefaultNamespace, and RootNamespace none: "/scope/". Stores whose keys have no
// leading slash (Consul) drop it themselves.
func Prefix(namespace, scope string) string {
	if namespace == "" {
		namespace = DefaultNamespace
	}
	var b strings.Builder
	for part := range strings.SplitSeq(namespace+"/"+scope, "/") {
		if part != "" {
			b.WriteString("/" + part)
		}
	}
	return b.String() + "/"
}
