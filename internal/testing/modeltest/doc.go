// Package modeltest checks the simulator's PostgreSQL, package pgmodel, against the real one.
//
// The simulator of package ha/hatest finds two primaries and lost rows in thousands of histories,
// but only as far as its servers do what PostgreSQL does. So one script of random operations
// (write, stop, kill, start, promote, follow, rewind, clone, recover, and commits that wait for a
// synchronous standby and are cancelled, terminated or caught by the server's end) is carried out
// by both, step by step, and after each step everything that an agent could observe must agree:
// what runs, in which role and on which timeline, what the control file says, who streams from
// whom, which rows are there, who is ahead of whom, and whether one may follow the other. Where
// they differ PostgreSQL is right, and the model has to be changed.
//
// PostgreSQL does some work in the background (restartpoints, lists of running transactions, hint
// bits). The test repeats it in the model when it becomes visible. That may be late: the next
// rewind can reveal a record that a primary wrote after its standby was promoted.
//
// The script of a seed is made by the model alone. An operation after which a server would stream
// from one that contradicts it, under the same timeline number, is left out: what follows then is
// undefined, and the rules of package ha must not let it happen.
//
//	go test ./internal/testing/modeltest -run TestModel -v -args -model.seed=7 -model.ops=200
//
// TestStates compares every field of an observation, also in transient states: a
// server that starts, recovers, stops, is promoted, connects, replays its own WAL, reads the
// archive, is paused, has a dead link or a logical consumer. A FIFO, a frozen process or a listener
// that does not answer holds the real server there. The table in facts_test.go says how each field
// is compared, or why it is not, and TestEveryFactIsListed fails for a field that it lacks.
//
//	go test ./internal/testing/modeltest -run TestStates/./standby -args -model.patience=20s
package modeltest
