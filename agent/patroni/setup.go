package patroni

import (
	"cmp"
	"context"
	"io"

	"github.com/tanist-ha/tanist/internal/log/printable"
	"github.com/tanist-ha/tanist/internal/mounts"
	"github.com/tanist-ha/tanist/internal/setup"
)

// Host describes a new member for [Init] and [Join]. All fields may be left out. Errors refer to
// them by the flags of tanist init and tanist join, such as --data-dir.
type Host struct {
	File    string    // the configuration file to write; the default is /etc/patroni/patroni.yml
	Name    string    // the default is the host's name
	Address string    // the host name or IP address that others connect to; by default it is detected
	Site    string    // such as the member's region
	DataDir string    // PostgreSQL's data directory; etcd's is DataDir.etcd
	Out     io.Writer // receives progress and notes for the operator
	// Memory is how many bytes the member may use; the default is all that this process may use.
	// Init gives shared_buffers a quarter, so set it if the host also runs other things.
	Memory int64
	// SocketDir is an existing directory for PostgreSQL's Unix socket. By default, Init leaves it
	// to PostgreSQL, and Join takes that of the member which it asks. Members on one machine share
	// a port, so each needs its own.
	SocketDir string
}

func (h Host) options() setup.Options {
	return setup.Options{
		File: cmp.Or(h.File, setup.DefaultFile), Name: h.Name, Address: h.Address, Site: h.Site, DataDir: h.DataDir,
		Memory: h.Memory, SocketDir: h.SocketDir, NoStart: true, IsEmbedded: true,
		MissingVolume: mounts.System.Missing, Out: printable.Writer(cmp.Or(h.Out, io.Discard)),
	}
}

// InitOptions describe a new cluster.
type InitOptions struct {
	Scope   string   // the cluster's name; the default is main
	Environ []string // its PATRONI_* variables become part of the file, for example to choose ports
}

// Init prepares the first member of a new cluster, as tanist init --no-start does. It creates the
// data directories, and writes a file with an embedded etcd, TLS and random passwords. The agent
// bootstraps the cluster when it first runs with that file.
//
// What root creates belongs to the user postgres. Init refuses existing data, and ports that are in
// use. It can be repeated with the same options, and keeps the file then.
func Init(ctx context.Context, h Host, o InitOptions) error {
	return setup.Init(ctx, h.options(), o.Scope, o.Environ)
}

// JoinOptions name the cluster to join.
type JoinOptions struct {
	Member  string // HOST, HOST:PORT or URL of the REST API of any member but a witness
	Token   string // from tanistctl token create, or CreateToken of package operate
	Witness bool   // this host runs only the embedded etcd
	// CertFile and KeyFile are a client certificate, if Member has restapi.verify_client.
	CertFile, KeyFile string
}

// Join is [Init] for a further member, as tanist join --no-start is: it exchanges the token for the
// file. The agent clones the primary when it first runs. A repetition needs no token.
func Join(ctx context.Context, h Host, o JoinOptions) error {
	return setup.Join(ctx, h.options(), setup.JoinOptions{
		Member: o.Member, Witness: o.Witness, CertFile: o.CertFile, KeyFile: o.KeyFile,
		ReadToken: func(context.Context) (string, error) { return o.Token, nil },
	})
}
