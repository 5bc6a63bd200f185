package state

// RuleID is the stable name of a rule, for example "vacant.behind".
type RuleID string
