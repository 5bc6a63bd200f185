//go:build linux

package testcluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
)

// Options describe a cluster. The zero value of a field selects its default.
type Options struct {
	Programs Programs // from Build; required
	PGBin    string   // folder of PostgreSQL's programs; required
	Nodes    int      // default 3
	Scope    string   // default "demo"
	Layout   Layout
	// RoundTrip delays the links between the hosts that New creates. It needs Namespaces.
	RoundTrip time.Duration
	// RoundTripBetween, if set, replaces RoundTrip for each pair of hosts, counted from 0.
	RoundTripBetween func(a, b int) time.Duration

	Kind    Kind          // of the store; default EtcdStore
	Servers int           // of the store; default 1. An embedded etcd has one per node.
	Tick    time.Duration // ZooKeeper's tickTime; default 500 ms
	// Election is etcd's election timeout, with ten heartbeats in it; default 1 s.
	Election time.Duration
	// ServersOf returns the store servers that a node, counted from 0, uses. If nil, it uses all.
	ServersOf func(node int) []int
	// APIProxies puts a proxy before each API server of Kubernetes, for Kubernetes.SetFault.
	APIProxies bool
	// ConsulAgents gives each node a Consul agent that is no server, as in production.
	ConsulAgents bool
	EtcdTool     string   // a program of package testtools; empty for Debian's etcd
	EtcdArgs     []string // added to the command line of each etcd member
	// EtcdTLS issues etcd's certificate. If nil, etcd serves plain HTTP.
	EtcdTLS func(a *Authority, address string) (server *TLSFiles, err error)

	// Config returns an agent's configuration. The default is BaseConfig.
	Config func(c *Cluster, n *Node) (map[string]any, error)
	// ConfigText, if set, replaces Config and returns the text of the file.
	ConfigText func(c *Cluster, n *Node) (string, error)
	Password   string // of the superuser; default SuperuserPassword
	// ConnectTimeout limits the harness's connections to PostgreSQL; default 2 s.
	ConnectTimeout time.Duration
	// Dynamic is added to bootstrap.dcs of BaseConfig.
	Dynamic map[string]any
	Env     []string // added to the agents' environment
	// AgentArgs are options of the agents' command line.
	AgentArgs []string
	// Capabilities, such as unix.CAP_NET_ADMIN, are given to the agents and inherited by their
	// children, like AmbientCapabilities of a systemd unit. They need root.
	Capabilities []uintptr
	Logf         func(format string, args ...any)
	Keep         bool // keep the folder for inspection
}

// Cluster is a set of hosts, a store, and the network between them.
type Cluster struct {
	Options
	Dir        string
	Nodes      []*Node
	Store      Store
	Etcd       *Etcd       // the store, if it is of that kind
	Kubernetes *Kubernetes // likewise
	Authority  *Authority  // for tests with TLS
	Address    string      // of the harness, the store and HAProxy

	hub              *namespace   // nil on loopback
	tap              *os.File     // nil without RoundTrip and LosePackets
	lossPercent      atomic.Int32 // of the frames that pass the tap
	nameServers      []*NameServer
	baseSpec         processSpec // the settings that all processes share
	reaper           *exec.Cmd
	reaperStdin      io.Closer // closing it makes the reaper clean up
	http             *http.Client
	transport        *http.Transport
	extraConnOptions string // libpq options appended for all connections of the harness
	hostsCreated     int    // by AddNode
	spawnCount       int    // programs started by Spawn
}

// New creates the folder, the network and the configuration files, and starts the store. It starts
// no agent.
func New(ctx context.Context, o Options) (*Cluster, error) {
	if o.Nodes == 0 {
		o.Nodes = 3
	}
	if o.Scope == "" {
		o.Scope = "demo"
	}
	if o.Kind == "" {
		o.Kind = EtcdStore
	}
	if o.Logf == nil {
		o.Logf = func(string, ...any) {}
	}
	if o.Config == nil {
		o.Config = BaseConfig
	}
	if o.Password == "" {
		o.Password = SuperuserPassword
	}
	c := &Cluster{Options: o}
	if err := c.prepare(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) prepare(ctx context.Context) error {
	cred, me, err := clusterUser()
	if err != nil {
		return err
	}
	if c.Dir, err = os.MkdirTemp("", "tanist-"); err != nil {
		return err
	}
	if err := os.Chmod(c.Dir, 0o755); err != nil {
		return err
	}
	if err := c.startReaper(); err != nil {
		return err
	}
	c.baseSpec = processSpec{dir: c.Dir, cred: cred, env: append([]string{
		"PATH=" + os.Getenv("PATH") + ":/usr/sbin:/sbin:/usr/bin:/bin",
		"HOME=" + c.Dir, "USER=" + me.Username, "LANG=C.UTF-8", "TMPDIR=" + c.Dir, c.envMarker()}, c.Env...)}
	if err := c.chownToUser(c.Dir); err != nil {
		return err
	}
	c.Address = "127.0.0.1"
	if c.Layout == Namespaces {
		if c.hub, err = newHub(); err != nil {
			return err
		}
		c.baseSpec.ns, c.Address = c.hub, hubAddress
	}
	c.transport = &http.Transport{
		DialContext:        c.Dial,
		DisableKeepAlives:  true,
		DisableCompression: true,
		// The harness only observes. Tests of verification use their own clients.
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	}
	c.http = &http.Client{Transport: c.transport}
	if c.Authority, err = NewAuthority(c.Dir); err != nil {
		return err
	}
	store, err := c.newStore()
	if err != nil {
		return err
	}
	c.Store = store
	if err := c.Store.Start(ctx); err != nil {
		return err
	}
	for i := 1; i <= c.Options.Nodes; i++ {
		if _, err := c.AddNode("n" + strconv.Itoa(i)); err != nil {
			return err
		}
	}
	if c.RoundTrip > 0 || c.RoundTripBetween != nil {
		return c.delayLinks()
	}
	return nil
}

// startReaper starts the process that cleans up.
func (c *Cluster) startReaper() error {
	args := []string{"-env", c.envMarker(), "-dir", c.Dir}
	if c.Keep {
		args = append(args, "-keep")
	}
	c.reaper = exec.Command(c.Programs.reaperPath(), args...)
	c.reaper.Stderr = os.Stderr
	c.reaper.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	stdin, err := c.reaper.StdinPipe()
	if err != nil {
		return err
	}
	if err := c.reaper.Start(); err != nil {
		return fmt.Errorf("start the reaper: %w", err)
	}
	c.reaperStdin = stdin
	return nil
}

// envMarker is the environment variable that identifies all processes of the cluster.
func (c *Cluster) envMarker() string { return "TESTCLUSTER=" + c.Dir }

// AddNode adds a host and does not start its agent. Its name may duplicate another host's.
func (c *Cluster) AddNode(name string) (*Node, error) {
	c.hostsCreated++
	i := c.hostsCreated // never reused, even if the caller drops the node
	n := &Node{Name: name, c: c, index: i, Scheme: "http"}
	n.Dir = filepath.Join(c.Dir, "host"+strconv.Itoa(i))
	n.DataDir, n.SocketDir = filepath.Join(n.Dir, "data"), filepath.Join(n.Dir, "s")
	n.ConfigFile, n.LogFile = filepath.Join(n.Dir, "tanist.yml"), filepath.Join(n.Dir, "agent.log")
	for _, dir := range []string{n.Dir, n.SocketDir} {
		if err := os.Mkdir(dir, 0o755); err != nil {
			return nil, err
		}
		if err := c.chownToUser(dir); err != nil {
			return nil, err
		}
	}
	n.Host = c.hostAddress(i)
	if c.Layout == Namespaces {
		var err error
		if n.ns, err = newHost(c.hub, i, max(c.Options.Nodes, i)); err != nil {
			return nil, err
		}
		n.PGPort, n.RESTPort = 5432, 8008
	} else {
		ports, err := freePorts(nil, n.Host, 2)
		if err != nil {
			return nil, err
		}
		n.PGPort, n.RESTPort = ports[0], ports[1]
	}
	c.Nodes = append(c.Nodes, n)
	if c.ConfigText != nil {
		text, err := c.ConfigText(c, n)
		if err != nil {
			return nil, err
		}
		return n, n.WriteConfigText(text)
	}
	cfg, err := c.Config(c, n)
	if err != nil {
		return nil, err
	}
	return n, n.WriteConfig(cfg)
}

// hostAddress is the IP address of the i-th host created, counted from 1.
func (c *Cluster) hostAddress(i int) string {
	if c.Layout == Namespaces {
		return nodeAddressPrefix + strconv.Itoa(i)
	}
	return "127.0.0." + strconv.Itoa(10+i)
}

// Dial connects from the harness's network. Its signature suits net/http and pgx.
func (c *Cluster) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return c.hub.dial(ctx, network, address)
}

// FreePort returns a port that is free on the address of the harness and HAProxy.
func (c *Cluster) FreePort() (int, error) {
	ports, err := freePorts(c.hub, c.Address, 1)
	if err != nil {
		return 0, err
	}
	return ports[0], nil
}

// Close ends everything and removes the folder. It may be called more than once.
func (c *Cluster) Close() error {
	if c.reaperStdin == nil {
		return nil
	}
	for _, n := range c.Nodes {
		if n.Machine != nil {
			n.Machine.DisableServices()
		}
	}
	for _, s := range c.nameServers {
		_ = s.conn.Close()
	}
	_ = c.reaperStdin.Close()
	c.reaperStdin = nil
	err := c.reaper.Wait()
	if c.transport != nil {
		c.transport.CloseIdleConnections()
	}
	if c.Store != nil {
		c.Store.close()
	}
	for _, n := range c.Nodes {
		if n.agent.Load() != nil {
			<-n.agent.Load().done
		}
		n.ns.close()
		err = errors.Join(err, n.removeCgroup())
	}
	if c.tap != nil {
		_ = c.tap.Close()
	}
	c.hub.close()
	if err != nil {
		return fmt.Errorf("clean up: %w", err)
	}
	return nil
}

// StartAll starts all agents at once.
func (c *Cluster) StartAll() error {
	for _, n := range c.Nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	return nil
}

// Run runs a program to its end in the harness's network, as the cluster's user. It returns stdout
// and stderr combined, and the exit code, which is -1 if ctx or a signal ended the program.
func (c *Cluster) Run(ctx context.Context, args ...string) (output string, code int, err error) {
	o := c.baseSpec
	o.args = args
	return runToExit(ctx, o)
}

// Ctl runs tanistctl with the first node's configuration.
func (c *Cluster) Ctl(ctx context.Context, args ...string) (output string, code int, err error) {
	return c.Run(ctx, append([]string{c.Programs.Tanistctl(), "-c", c.Nodes[0].ConfigFile}, args...)...)
}

// Spawn starts a program that runs until the cluster is closed. exited is closed if it ends
// earlier.
func (c *Cluster) Spawn(name string, args ...string) (log string, exited <-chan struct{}, err error) {
	c.spawnCount++
	o := c.baseSpec
	o.args, o.logFile = args, filepath.Join(c.Dir, fmt.Sprintf("%s-%d.log", name, c.spawnCount))
	p, err := startProcess(o)
	if err != nil {
		return "", nil, err
	}
	return o.logFile, p.done, nil
}

// WriteFile writes a file for the cluster's processes to read, and returns its path.
func (c *Cluster) WriteFile(name, text string) (string, error) {
	path := filepath.Join(c.Dir, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		return "", err
	}
	return path, c.chownToUser(path)
}

// MakeDir creates a folder that all hosts share, like a mounted volume, and returns its path. The
// folder may already exist.
func (c *Cluster) MakeDir(name string) (string, error) {
	path := filepath.Join(c.Dir, name)
	if err := os.MkdirAll(path, 0o755); err != nil {
		return "", err
	}
	return path, c.chownToUser(path)
}

// chownToUser gives a file to the cluster's user.
func (c *Cluster) chownToUser(path string) error {
	cred, _, err := clusterUser()
	if err != nil || cred == nil {
		return err
	}
	return os.Chown(path, int(cred.Uid), int(cred.Gid))
}
