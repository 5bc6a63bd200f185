package catalog

var storeEntries = []Entry{{
	Kind: "store-at-risk", Severity: critical, RestatedAs: "store-at-risk", OfStore: true,
	Meaning: "The embedded etcd would lose its majority together with the leader's host, so nobody could be " +
		"elected.",
	Remedy:  "start the agents and witnesses that are down; tanistctl etcd members lists them",
	Follows: []Link{{NamesMember, []string{"member-gone"}}},
}, {
	Kind: "store-majority-lost", Severity: critical,
	Meaning: "A member cannot read the embedded etcd, and reaches no majority of its members. It cannot tell " +
		"lost hosts from a broken network.",
	Remedy: "start the missing members, or repair the network; if they are lost for good, make sure that they " +
		"are off, and run tanistctl etcd recover on a survivor",
}, {
	Kind: "store-election-slow", Severity: warning,
	Meaning: "An election in the embedded etcd may outlast the leader's authority, so the loss of a standby's " +
		"host may stop the primary.",
	Remedy: "raise ttl, or lower embedetcd.election_timeout and heartbeat_interval on all members and restart " +
		"them",
}}
