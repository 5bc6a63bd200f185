// Package rules decides what a node does next. A rule is a pure function of the time and of a
// [state.View]. It returns a [Verdict]: it passes, waits, or names actions to begin. Package ha
// evaluates the rules in the order of [Standard], and the first one that does not pass decides.
// This package also computes the node's member key. What only informs is in package report.
//
// # Finding a rule
//
// A rule's id is SECTION.NAME, as in the log's rule=vacant.behind. The section's list and its rules
// are in SECTION.go, and a long section continues in SECTION_topic.go, here vacant_race.go. The
// function is named after the id: vacantBehind. Ids never change, so some keep older words: "found"
// is the bootstrap, "pulse" is periodic upkeep, and "order" is an operator's request to restart or
// reinitialize. A helper that two sections use is in a file without rules, named after its topic.
// No files use each other in a cycle.
//
// Start with gate.go: it has every condition for the leader key, and every exception.
//
// CONTRIBUTING.md says how to add a rule.
//
// # Terms
//
// W is the longest ttl that a leader may be relying on (View.LongestTTL). A reference such as
// "safety 3.2" is a numbered statement. The index in docs/internals/safety.md leads to its page.
package rules
