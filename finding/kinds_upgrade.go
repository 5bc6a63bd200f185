package finding

// FormerData is the kind of a member that a major upgrade has left behind. [Catalog] describes it.
const FormerData Kind = "former-data"

var upgradeEntries = []Entry{
	{
		FormerData, Warning,
		"The member's data directory is from before a major upgrade, or of one that was rolled back. " +
			"It neither leads nor follows, and its data stay untouched.",
		"set bin_dir and data_dir of NAME as on the leader, and restart its agent; an empty directory is cloned",
	},
}
