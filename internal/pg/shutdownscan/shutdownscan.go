// Package shutdownscan distinguishes a PostgreSQL server that only finishes its shutdown from one
// that may still acknowledge something. The guard and the agent ask the same question before they
// kill a server.
//
// After SIGINT a server ends its clients, then its background writer and WAL writer, and only then
// takes its shutdown checkpoint. Once only the checkpointer, logger, archiver and WAL senders are
// left, it cannot serve clients again, and its WAL senders accept no more commands. Such a server
// may finish, however long the checkpoint takes. The proof is two scans, ScanInterval apart, that
// have no other child in common (see IsOnlyFinishing): a child seen only once is a client that is
// being refused. A postmaster without any of these processes proves nothing: it may be about to
// start.
package shutdownscan

import (
	"bytes"
	"time"
)

// ScanInterval is the time between two scans.
const ScanInterval = 50 * time.Millisecond

var (
	titlePrefix          = []byte("postgres: ")
	titleSeparator       = []byte(": ")
	walSender            = []byte("walsender ")
	streamingInfix       = []byte(" streaming ")
	idleSuffix           = []byte(" idle")
	logicalSenderSuffix  = []byte(" START_REPLICATION") // the activity of a logical WAL sender
	ioWorker             = []byte("io worker ")
	bareIOWorker         = []byte("io worker")       // with update_process_title off
	statsCollector       = []byte("stats collector") // on 14, until the last checkpoint is done
	checkpointer         = []byte("checkpointer")
	finisherTitles       = [...][]byte{checkpointer, []byte("archiver")}
	lastCheckpointTitles = [...][]byte{
		[]byte("checkpointer performing shutdown checkpoint"),
		[]byte("checkpointer performing shutdown restartpoint"), // of a standby
	}
	archiverPrefixes = [...][]byte{
		[]byte("archiver archiving "), []byte("archiver last was "), []byte("archiver failed on "),
	}
	auxiliaryTitles = [...][]byte{
		[]byte("logger"), []byte("syslogger"), // the log collector up to 18, and from 19 on
		[]byte("walsummarizer"), statsCollector, bareIOWorker,
	}
)

// Role is what a child of the postmaster is for.
type Role uint8

const (
	RoleServing       Role = iota // may acknowledge a commit, or is unknown
	RoleAuxiliary                 // the logger, and others that serve no client themselves
	RoleFinishing                 // outlives the clients in a clean shutdown
	RoleCheckpointing             // the checkpointer during the shutdown checkpoint
	RoleWALSender                 // sends WAL to a replication client
)

// RoleOfTitle derives the role of a process from its title (PostgreSQL 14 to 19; see
// GetBackendTypeDesc in its source). The cluster name may come first. A client's title names its
// user, database and host, so it has more words than any of these. For a database role named
// "walsender" the title ends with the current command, unlike that of a WAL sender.
func RoleOfTitle(title []byte) Role {
	text, ok := bytes.CutPrefix(bytes.TrimRight(title, "\x00 "), titlePrefix)
	for ok {
		if r := roleOfText(text); r != RoleServing {
			return r
		}
		_, text, ok = bytes.Cut(text, titleSeparator)
	}
	return RoleServing
}

func roleOfText(text []byte) Role {
	for _, h := range auxiliaryTitles {
		if bytes.Equal(text, h) {
			return RoleAuxiliary
		}
	}
	for _, c := range lastCheckpointTitles {
		if bytes.Equal(text, c) {
			return RoleCheckpointing
		}
	}
	for _, f := range finisherTitles {
		if bytes.Equal(text, f) {
			return RoleFinishing
		}
	}
	for _, a := range archiverPrefixes {
		if file, ok := bytes.CutPrefix(text, a); ok && bytes.IndexByte(file, ' ') < 0 {
			return RoleFinishing
		}
	}
	if n, ok := bytes.CutPrefix(text, ioWorker); ok && isNumber(n) {
		return RoleAuxiliary // it works for others (since 18)
	}
	hasSenderActivity := bytes.Contains(text, streamingInfix) ||
		bytes.HasSuffix(text, idleSuffix) || bytes.HasSuffix(text, logicalSenderSuffix)
	if bytes.HasPrefix(text, walSender) && hasSenderActivity {
		return RoleWALSender
	}
	return RoleServing
}

// mayBeWALSender reports whether a title may be that of a WAL sender. With update_process_title off
// it does not tell one that streams from one that runs SQL, nor from a client whose role is named
// walsender.
func mayBeWALSender(title []byte) bool {
	text, ok := bytes.CutPrefix(title, titlePrefix)
	for ok && !bytes.HasPrefix(text, walSender) {
		_, text, ok = bytes.Cut(text, titleSeparator)
	}
	return ok
}

// IsClientOrWorker reports whether a title is certain to be that of a process which a fast shutdown
// ends before its checkpoint.
func IsClientOrWorker(title []byte) bool {
	return HasTitle(title) && RoleOfTitle(title) == RoleServing && !mayBeWALSender(title)
}

// IsCheckpointer reports whether a title is that of the checkpointer before its last checkpoint.
func IsCheckpointer(title []byte) bool {
	return RoleOfTitle(title) == RoleFinishing && bytes.HasSuffix(bytes.TrimRight(title, "\x00 "), checkpointer)
}

// HasTitle reports whether a server process has set its title. One that still has the postmaster's
// command line has not admitted its client: it is refusing it, or was signalled to exit with all
// the others.
func HasTitle(commandLine []byte) bool { return bytes.HasPrefix(commandLine, titlePrefix) }

func isNumber(b []byte) bool {
	for _, c := range b {
		if c < '0' || c > '9' {
			return false
		}
	}
	return len(b) > 0
}
