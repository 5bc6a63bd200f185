// Package finishing distinguishes a PostgreSQL server that only finishes its shutdown from one that
// may still acknowledge something. The guard and the agent ask the same question before they kill a
// server.
//
// A server that has obeyed SIGINT ends its clients, then its background and WAL writer, and only
// then takes its last checkpoint: with nobody left but checkpointer, logger, archiver and WAL
// senders it cannot go back to serving clients, and its WAL senders take no more commands. Such a
// server may finish, however long the checkpoint lasts. The proof is two scans, LookApart apart,
// that have no other child in common (see Only): a child that was seen once is a client that is
// being refused. A postmaster without any of the others proves nothing: it may be about to start.
package finishing

import (
	"bytes"
	"time"
)

// LookApart is the time between two scans.
const LookApart = 50 * time.Millisecond

var (
	titlePrefix    = []byte("postgres: ")
	titleSeparator = []byte(": ")
	walSender      = []byte("walsender ")
	streams        = []byte(" streaming ")
	rests          = []byte(" idle")
	decodes        = []byte(" START_REPLICATION") // what a logical one is at
	ioWorker       = []byte("io worker ")
	bareIOWorker   = []byte("io worker")       // with update_process_title off
	statistics     = []byte("stats collector") // on 14, until the last checkpoint is done
	lastCheckpoint = []byte("checkpointer performing shutdown checkpoint")
	finishers      = [...][]byte{[]byte("checkpointer"), []byte("archiver")}
	archiving      = [...][]byte{[]byte("archiver archiving "), []byte("archiver last was "), []byte("archiver failed on ")}
	helpers        = [...][]byte{[]byte("logger"), []byte("walsummarizer"), statistics, bareIOWorker}
)

// Role is what a child of the postmaster is for.
type Role uint8

const (
	Serves      Role = iota // it may acknowledge something, or nobody knows
	Attends                 // the logger, which outlives all, and others that serve nobody by themselves
	Finishes                // a process that outlives the clients in an orderly stop
	Checkpoints             // such a one, while it makes the last checkpoint
	Sends                   // such a one that sends WAL to a replication client
)

// Duty tells the role of a process by its title (PostgreSQL 14 to 18; see GetBackendTypeDesc in its
// source). The name of the cluster may stand before it. A title of a client names its user,
// database and host, so it has more words than any of these; one of a database role named
// "walsender" ends with what it works on, a WAL sender's does not.
func Duty(title []byte) Role {
	text, ok := bytes.CutPrefix(bytes.TrimRight(title, "\x00 "), titlePrefix)
	for ok {
		if r := dutyOf(text); r != Serves {
			return r
		}
		_, text, ok = bytes.Cut(text, titleSeparator)
	}
	return Serves
}

func dutyOf(text []byte) Role {
	for _, h := range helpers {
		if bytes.Equal(text, h) {
			return Attends
		}
	}
	if bytes.Equal(text, lastCheckpoint) {
		return Checkpoints
	}
	for _, f := range finishers {
		if bytes.Equal(text, f) {
			return Finishes
		}
	}
	for _, a := range archiving {
		if file, ok := bytes.CutPrefix(text, a); ok && bytes.IndexByte(file, ' ') < 0 {
			return Finishes
		}
	}
	if n, ok := bytes.CutPrefix(text, ioWorker); ok && isNumber(n) {
		return Attends // it works for others (since 18)
	}
	if bytes.HasPrefix(text, walSender) && (bytes.Contains(text, streams) || bytes.HasSuffix(text, rests) || bytes.HasSuffix(text, decodes)) {
		return Sends
	}
	return Serves
}

// maySend reports whether a title may be that of a WAL sender. With update_process_title off it
// does not tell one that streams from one that runs SQL, nor from a client whose role is named
// walsender.
func maySend(title []byte) bool {
	text, ok := bytes.CutPrefix(title, titlePrefix)
	for ok && !bytes.HasPrefix(text, walSender) {
		_, text, ok = bytes.Cut(text, titleSeparator)
	}
	return ok
}

// Titled reports whether a server process has got a title. One that still has the command line of
// its postmaster was not let in yet: it refuses its client, or was told to end with all others.
func Titled(commandLine []byte) bool { return bytes.HasPrefix(commandLine, titlePrefix) }

func isNumber(b []byte) bool {
	for _, c := range b {
		if c < '0' || c > '9' {
			return false
		}
	}
	return len(b) > 0
}
