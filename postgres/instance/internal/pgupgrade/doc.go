// Package pgupgrade does the work of a major upgrade on one host. It builds a data directory of the
// new version beside the member's own, with hard links to the files of the tables. It decides
// nothing, and renames neither directory.
//
// The calls come in this order:
//
//	Check     on each member, while its server runs
//	Convert   on the leader, after its shutdown: pg_upgrade --link
//	Send      on the leader, once for each standby, before the new version starts
//	Receive   on a standby that has replayed the leader's shutdown checkpoint, and has stopped
//	          (the caller renames the data directory away, and NewPath to the data directory)
//	Forget    after those renames, once the new version has started
//	Analyze   on the new primary
//
// Revert undoes Check, Convert and Receive.
//
// # What a crash leaves
//
// All files are in the workspace DATADIR.upgrading, or claimed there (see package layout). A record
// in it has the stage. The two directories share files, so at most one of them can be started: the
// old one has lost its global/pg_control before the record says Built, and the new one its own
// before Revert gives the old one back.
//
//	Untouched  The data directory is usable. Recover deletes the workspace.
//	Building   The data directory may be disabled. Recover reverts.
//	Built      The data directory is disabled. Recover changes nothing, because only the DCS knows
//	           whether the cluster has switched.
//
// Revert fails once a server has run on the new directory. The proof that none has is a pg_control
// that is unchanged, since PostgreSQL flushes that file before it writes to a table.
package pgupgrade
