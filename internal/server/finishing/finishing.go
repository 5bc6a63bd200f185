// Package finishing distinguishes a PostgreSQL server that only finishes its shutdown from one that
// may still acknowledge something. The guard and the agent ask the same question before they kill a
// server.
//
// After SIGINT a server ends its clients, then its background writer and WAL writer, and only then takes its shutdown checkpoint. Once only the checkpointer, logger, archiver and WAL senders are left, it cannot serve clients again, and its WAL senders accept no more commands. Such a server may finish, however long the checkpoint takes. The proof is two scans, ScanInterval apart, that have no other child in common (see IsOnlyFinishing): a child seen only once is a client that is being refused. A postmaster without any of these processes proves nothing: it may be about to start.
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
	decodes        = []byte(" START_REPLICATION") // the activity of a logical WAL sender
	ioWorker       = []byte("io worker ")
	bareIOWorker   = []byte("io worker")       // with update_process_title off
	statistics     = []byte("stats collector") // on 14, until the last checkpoint is done
	lastCheckpoint = []byte("checkpointer performing shutdown checkpoint")
	finishers      = [...][]byte{[]byte("checkpointer"), []byte("archiver")}
	archiving      = [...][]byte{
[]byte("archiver archiving "), []byte("archiver last was "), []byte("archiver failed on "),
}
	helpers        = [...][]byte{[]byte("logger"), []byte("walsummarizer"), statistics, bareIOWorker}
)

// Role is what a child of the postmaster is for.
type Role uint8

const (
	Serves      Role = iota // may acknowledge a commit, or is unknown
	Attends                 // the logger, and others that serve no client themselves
	Finishes                // outlives the clients in a clean shutdown
	Checkpoints             // the checkpointer during the shutdown checkpoint
	Sends                   // sends WAL to a replication client
)

// RoleOfTitle derives the role of a process from its title (PostgreSQL 14 to 18; see GetBackendTypeDesc in its source). The cluster name may come first. A client's title names its user, database and host, so it has more words than any of these. For a database role named "walsender" the title ends with the current command, unlike that of a WAL sender.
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
	if bytes.HasPrefix(text, walSender) &&
(bytes.Contains(text, streams) || bytes.HasSuffix(text, rests) || bytes.HasSuffix(text, decodes)) {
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

// HasTitle reports whether a server process has set its title. One that still has the postmaster's command line has not admitted its client: it is refusing it, or was signalled to exit with all the others.
func Titled(commandLine []byte) bool { return bytes.HasPrefix(commandLine, titlePrefix) }

func isNumber(b []byte) bool {
	for _, c := range b {
		if c < '0' || c > '9' {
			return false
		}
	}
	return len(b) > 0
}
