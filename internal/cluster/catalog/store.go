package catalog

var storeEntries = []Entry{{
	Kind: "store-at-risk", Severity: critical, RestatedAs: "store-at-risk", OfStore: true,
	Meaning: "The embedded etcd would lose its majority if the leader's host failed, so no new leader could be " +
		"elected. This always applies to an etcd with fewer than three members.",
	Remedy: "start the agents and witnesses that are down, or add a third member; if they are running, check the " +
		"network and the firewall for etcd's ports; tanistctl etcd members lists them",
	Follows: []Link{{NamesMember, []string{"member-gone"}}},
}, {
	Kind: "store-majority-lost", Severity: critical,
	Meaning: "A member cannot read from the embedded etcd, and cannot reach a majority of the etcd members. It " +
		"cannot tell lost hosts from a network partition.",
	Remedy: "start the missing members, or repair the network; if they are lost for good, make sure that they " +
		"are off, and run tanistctl etcd recover on a survivor",
}, {
	Kind: "store-member-down", Severity: warning, Patient: true,
	Meaning: "A member's embedded etcd has failed, cannot be reached by the leader, or has an empty data " +
		"directory and waits for other members. The message has the reason. The agent keeps retrying.",
	Remedy: "fix the cause in the message; if it names other members, start them; if all members have lost " +
		"their etcd data, run tanistctl etcd recover on one",
}, {
	Kind: "store-address-stale", Severity: warning,
	Meaning: "A member or witness has started with a peer address that differs from the one registered in the " +
		"embedded etcd. It does not vote until its address is updated, so etcd may lose its majority if you move " +
		"another host first.",
	Remedy: "run tanistctl etcd update-address on NAME; if that host is a clone, stop its agent",
}, {
	Kind: "store-election-slow", Severity: warning,
	Meaning: "When the embedded etcd loses its own leader, electing a new one may take longer than the primary's " +
		"leader lease lasts. The primary would then be stopped, even if only a standby's host was lost.",
	Remedy: "raise ttl, or lower embedetcd.election_timeout and heartbeat_interval on all members and restart " +
		"them",
}}
