package hatest

import "github.com/tanist-ha/tanist/postgres/pgmodel"

// Model is servers without agents, store and faults.
//
// Deprecated: use [pgmodel.Lab].
type Model = pgmodel.Lab

// NewModel makes n servers with empty data directories, named a, b, c, …
//
// Deprecated: use [pgmodel.NewLab].
func NewModel(n int) *Model { return pgmodel.NewLab(n) }

// ErrEndless is the error of a task that had not ended after a simulated minute.
//
// Deprecated: use [pgmodel.ErrEndless].
var ErrEndless = pgmodel.ErrEndless
