package finding

// DataReplaced is the kind of a member whose data are not the ones that /sync relies on. [Catalog]
// describes it.
const DataReplaced Kind = "data-replaced"

var dataEntries = []Entry{
	{
		DataReplaced, Info,
		"The member is in /sync, but its data directory was copied, restored or rolled back since. " +
			"It neither votes nor leads until it has caught up with a leader. " +
			"If a primary was started by hand on such data, it never catches up, in or outside /sync.",
		"wait for it, or reinitialize it; if nobody has the newer data, tanistctl failover --candidate NAME gives them up",
	},
}
