// Package inspection is what the checks of package doctor need of the local server. It is apart
// from them so that postgres/instance, which implements it, does not link the node.
package inspection

import (
	"context"
	"crypto/x509"
	"errors"

	"github.com/tanist-ha/tanist/postgres"
)

// Server gives access to a member's server, and to its roles. No method leaves a change behind.
type Server interface {
	// DataDir is the path of the data directory.
	DataDir() string
	// OtherDirs are the other directories that the agent writes to before a start, by their use.
	OtherDirs() map[string]string
	// Kept lists the directories with data that the agent keeps beside it.
	Kept() []Kept
	// Program is the path of one of PostgreSQL's programs.
	Program(name string) string
	// TLSOptions are libpq's settings of each role, by its key in postgresql.authentication.
	TLSOptions() map[string]postgres.Conninfo
	// Query runs a statement on the local server, as the superuser.
	Query(ctx context.Context, sql string) ([][]*string, error)
	// HasPassword reports whether a role can log in, and has one of the passwords. It compares the
	// stored hash: a login would leave a failure in the log of a sound cluster.
	HasPassword(ctx context.Context, role string, passwords []string) (bool, error)
	// ReadConfiguration has PostgreSQL read its configuration files, as the next start would. If it
	// does not accept them, the error is a [RejectedError].
	ReadConfiguration(ctx context.Context) error
	// ServedCertificates is the chain that the local server shows to clients; nil without TLS.
	ServedCertificates(ctx context.Context) ([]*x509.Certificate, error)
	// LogInOverSocket logs in to the local server as the superuser, over its Unix socket.
	LogInOverSocket(ctx context.Context) error
	// FetchFromArchive fetches a file with restore_command, or else with fallback, and deletes the
	// copy. Without either it returns [ErrNoRestoreCommand]. Only one call may run at a time.
	FetchFromArchive(ctx context.Context, name, fallback string) error
	// LogInForReplication logs in to another server as a WAL receiver does, and leaves.
	LogInForReplication(ctx context.Context, host string, port int) error
	// LogInForSlotSync logs in to another server as PostgreSQL's slot sync worker does, and leaves.
	LogInForSlotSync(ctx context.Context, host string, port int) error
	// Lineage logs in in the same way, and reads that server's role and position. It fails with
	// [ErrOwnServer] if the address leads to the local server, or to one of siblings.
	Lineage(ctx context.Context, host string, port int, siblings []postgres.Upstream) (*postgres.Lineage, error)
	// LogInForRewind logs in to another server as pg_rewind does. It returns the functions that
	// pg_rewind needs and the role may not call.
	LogInForRewind(ctx context.Context, host string, port int) (denied []string, err error)
	// LogInWithLibpq logs in to another server through libpq itself, and leaves.
	LogInWithLibpq(ctx context.Context, l Login) error
}

// Kept is a set of data that takes up space until an operator has it deleted.
type Kept struct {
	Paths        []string
	What, Remedy string // for people
	IsInTheWay   bool   // of an operation
}

// Login describes a connection of a WAL receiver, or else of pg_rewind.
type Login struct {
	Host               string
	Port               int
	Username, Password string
	Options            postgres.Conninfo // libpq keywords, such as sslmode
	Replication        bool
}

// FallbackPrefix begins the finding of a server that was started with its previous settings.
// Other releases write and read the same words.
const FallbackPrefix = "PostgreSQL does not start with the current settings"

// PostponedPhrase is in the message about changed settings that wait for PostgreSQL's check.
const PostponedPhrase = "are postponed, because they could not be checked"

// ErrOwnServer says that an address which should lead to another cluster does not.
var ErrOwnServer = errors.New("it points to a server of this same cluster")

// ErrNoRestoreCommand says that the archive cannot be read.
var ErrNoRestoreCommand = errors.New("there is no restore_command")

// RejectedError has the server's complaint about its configuration files.
type RejectedError struct{ Why string }

func (e *RejectedError) Error() string { return e.Why }
