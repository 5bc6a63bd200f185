// Package state holds what a node knows, and how that changes. It begins no action, and uses no
// clock, disk or network.
//
// A [View] is the facts with their times. An [Event] is something that happened, and [Fold] records
// it in the view. An [Action] is a step that a rule requests, and a [Command] is a request from
// REST or an embedder. The methods of View derive facts that both the folds and the standard rules
// need. The rules are in package rules, which imports this one.
//
// # Files
//
// view.go, event.go and action.go declare those types. The commands, and the other types that an
// embedder fills in or reads, are in package nodeapi (see aliases.go). Only the files fold*.go
// record events and the beginning of actions. Each other file has the types and derived facts of
// one topic, such as lease.go, peers.go, slots*.go and sync*.go.
//
// Outside of the folds and [Authority], compare a time with now only through [View.Before]. It also
// schedules the next decision.
//
// # Compatibility
//
// Package ha exports most types and constants of this package as aliases, and flight records hold
// their fields by name. So their exported fields and methods must not change, and such a type gets
// no new exported method. View is the exception for methods: ha.View is a separate type, which has
// only its fields.
package state
