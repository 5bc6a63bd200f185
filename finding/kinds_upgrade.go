package finding

// Kinds about a major upgrade. [Catalog] describes each.
const (
	FormerData        Kind = "former-data"
	UpgradeUnfinished Kind = "upgrade-unfinished"
)

var upgradeEntries = []Entry{
	{
		FormerData, Warning,
		"The member's data directory is from before a major upgrade, or of one that was rolled back. " +
			"It neither leads nor follows, and its data stay untouched.",
		"set bin_dir and data_dir of NAME as on the leader, and restart its agent; an empty directory is cloned",
	},
	{
		UpgradeUnfinished, Warning,
		"In maintenance mode, pg_upgrade has begun on the member's data directory, and the cluster has not " +
			"adopted a result. If that member led last, tanistctl resume is refused.",
		"finish with tanistctl adopt-upgrade, or take the way back of docs/major-upgrade.md",
	},
}
