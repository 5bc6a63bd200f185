// Package doctor answers "would a failover work now?". Its checks change nothing.
//
// [Member] makes the checks of one member, in its agent: all of them for GET /doctor, and now and
// then those whose result can change with time alone. [Examine] asks all members, compares their
// reports, and adds what only the whole cluster shows.
//
// A check that could not be made is unknown. It is never passed.
package doctor
