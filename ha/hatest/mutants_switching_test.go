package hatest

// switchingMutants break a restore or a major upgrade (safety 21, 22).
var switchingMutants = []mutant{
	{"a member keeps the data that a restore has replaced", withoutRules(switching, "start.switch-data")},
	{"an upgrade that was given up is not reverted", withoutRules(switching, "upgrade.revert")},
}
