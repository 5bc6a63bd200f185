// Package layout moves and deletes a data directory together with what it has on other volumes.
//
// A location is a directory that pg_wal or an entry of pg_tblspc links to. The part in it belongs
// to the data directory: the whole WAL directory, or a tablespace's subdirectory for that version.
// The member's own parts always keep their paths, so backups, clones and pg_tablespace_location see
// no change. Any other directory DATADIR.SUFFIX has its parts in siblings, named LOCATION.SUFFIX,
// and links to those. Inside the location they would block pg_basebackup.
//
// A link is no proof of ownership: it may lead into live data. So RemoveParts deletes only marked
// siblings, and what a directory under construction has claimed before it existed.
package layout
