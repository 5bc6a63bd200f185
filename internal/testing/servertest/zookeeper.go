package servertest

import (
	"cmp"
	"context"
	"os"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/launcher"
	"github.com/tanist-ha/tanist/internal/testing/testcert"
)

// ZooKeeperOptions change how servers are started. The zero value is one server without TLS.
type ZooKeeperOptions struct {
	Members int             // 0 means 1
	Tick    time.Duration   // tickTime; 0 means 200 ms, so that sessions last 400 ms to 4 s
	Ticks   []time.Duration // tickTime of each member, if they differ
	Config  []string        // lines added to the configuration file, e.g. "maxSessionTimeout=60000"
	TLS     *ZooKeeperTLS   // nil for no TLS
}

// ZooKeeperTLS makes the servers serve TLS on ZooKeeper.Secure, in addition to the plain port, and
// require client certificates there.
type ZooKeeperTLS struct {
	CA     string         // file of the authority that must have signed client certificates
	Server testcert.Files // the servers' certificate
}

// ZooKeeper is one ZooKeeper process. It can be killed and started again on its ports and data.
type ZooKeeper struct {
	Process
	Addr   string // host:port for clients
	Secure string // host:port for clients that use TLS; empty without TLS
	config *launcher.ZooKeeper
}

// zooKeeperTick keeps tests of session expiry short.
const zooKeeperTick = 200 * time.Millisecond

// StartZooKeeper runs an ensemble for t and returns when it is ready. If ZooKeeper is missing, the
// test is skipped, or fails if CI is set.
func StartZooKeeper(t testing.TB, o ZooKeeperOptions) []*ZooKeeper {
	t.Helper()
	SkipIfShort(t)
	options := launcher.ZooKeeperOptions{
		Members: o.Members,
		Tick:    cmp.Or(o.Tick, zooKeeperTick),
		Ticks:   o.Ticks,
		Config:  o.Config,
	}
	if o.TLS != nil {
		options.TLS = &launcher.TLSFiles{CA: o.TLS.CA, Cert: o.TLS.Server.Cert, Key: o.TLS.Server.Key}
	}
	members, err := launcher.PrepareZooKeeper(launcher.Localhost(t.TempDir()), options)
	endUnlessPrepared(t, err)
	var servers []*ZooKeeper
	for _, m := range members {
		servers = append(servers, &ZooKeeper{
			Process: newProcess("ZooKeeper", m.Server),
			Addr:    m.Address,
			Secure:  m.TLSAddress,
			config:  m,
		})
	}
	Start(t, servers)
	return servers
}

// ZooKeeperAddrs lists where servers listen for clients.
func ZooKeeperAddrs(servers []*ZooKeeper) []string {
	var all []string
	for _, s := range servers {
		all = append(all, s.Addr)
	}
	return all
}

// Wipe removes the data of a killed server, but keeps its member number. Wiping and restarting all
// members gives an empty store.
func (s *ZooKeeper) Wipe() error { return os.RemoveAll(s.config.DataDir) }

// Save copies the data of a killed server to a folder, from which Load restores it.
func (s *ZooKeeper) Save(dir string) error { return os.CopyFS(dir, os.DirFS(s.config.DataDir)) }

// Load replaces the data of a killed server with what Save has put into dir.
func (s *ZooKeeper) Load(dir string) error {
	if err := s.Wipe(); err != nil {
		return err
	}
	return os.CopyFS(s.config.DataDir, os.DirFS(dir))
}

// IsLeader reports whether the server leads its ensemble or runs standalone.
func (s *ZooKeeper) IsLeader(ctx context.Context) bool { return s.config.IsLeader(ctx) }

// Monitor returns the output of the four-letter command mntr by name, e.g. "zk_server_state" and
// "zk_packets_received".
func (s *ZooKeeper) Monitor(ctx context.Context) (map[string]string, error) {
	return s.config.Monitor(ctx)
}

// Command sends a four-letter command, such as "conf" or "dump", and returns the reply.
func (s *ZooKeeper) Command(ctx context.Context, command string) (string, error) {
	return s.config.Command(ctx, command)
}
