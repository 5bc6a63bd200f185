package finding

// StoreAtRisk is the kind about the embedded etcd. [Catalog] describes it.
const StoreAtRisk Kind = "store-at-risk"

var storeEntries = []Entry{
	{
		StoreAtRisk, Critical,
		"The embedded etcd would lose its majority together with the leader's host, so nobody could be elected.",
		"start the agents and witnesses that are down; tanistctl etcd members lists them",
	},
}
