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
// reinitialize. The other files hold helpers, by topic.
//
// # Adding a rule
//
//  1. Write the function in the file of its section. Return pass, wait or act, with a sentence that
//     says why. Compare a deadline with now only by View.Before, which also schedules the next
//     decision.
//  2. Add its row to the section's list, where the order is the priority. Wrap the function in
//     inParallel if later rules may run while its lane is busy, and in reportsFailure if its
//     decisions are warnings. Verdict.asFailure marks a single decision.
//  3. Check in [Standard] whether it should apply in maintenance mode.
//  4. Write its doc comment for operators, and regenerate docs/rules.md with "go test ./ha -run
//     RulesDocument -update".
//  5. Add a situation to ha/testdata/rules that needs the rule.
//
// # Terms
//
// W is the longest ttl that a leader may be relying on (View.LongestTTL). A reference such as
// "safety 3.2" is a number in docs/safety.md.
package rules
