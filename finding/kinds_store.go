package finding

// The kinds about the embedded etcd. [Catalog] describes them.
const (
	StoreAtRisk       Kind = "store-at-risk"
	StoreMajorityLost Kind = "store-majority-lost"
	StoreElectionSlow Kind = "store-election-slow"
)

var storeEntries = []Entry{
	{
		StoreAtRisk, Critical,
		"The embedded etcd would lose its majority together with the leader's host, so nobody could be elected.",
		"start the agents and witnesses that are down; tanistctl etcd members lists them",
	},
	{
		StoreMajorityLost, Critical,
		"A member cannot read the embedded etcd, and reaches no majority of its members. It cannot tell lost " +
			"hosts from a broken network.",
		"start the missing members, or repair the network; if they are lost for good, " +
			"make sure that they are off, and run tanistctl etcd recover on a survivor",
	},
	{
		StoreElectionSlow, Warning,
		"An election in the embedded etcd may outlast the leader's authority, so the loss of a standby's host " +
			"may stop the primary.",
		"raise ttl, or lower embedetcd.election_timeout and heartbeat_interval on all members and restart them",
	},
}
