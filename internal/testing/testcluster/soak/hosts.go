//go:build linux

package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
)

const (
	soakMembers = 3
	soakScope   = "batman"
	// socketDir is private to each host, and empty after a boot.
	socketDir = "/run/postgresql"
	// volumesDir is where each host mounts its further disks, under the same path as the others.
	volumesDir = "mnt"
)

var furtherVolumes = []string{"wal", "tablespaces"}

// The soak shares these with the set-ups.
type (
	member = setups.Member
	step   = setups.Step
)

var runSteps = setups.RunSteps

// cluster is a set-up whose hosts are machines, and whose files come from init and join.
type cluster struct {
	*setups.Setup
	random *rand.Rand // only for the goroutine that plays the rounds
	born   time.Time
	ttl    time.Duration
	diary  *os.File // what the operator, the faults and the judge did

	machines []*member // the members' hosts, and then the spare one
	spare    *member   // for a fourth member, a witness, a staging copy and the judge's restores

	tools             string   // directory of pgbackrest and haproxy; empty for those in PATH
	wrapper           []string // see [testcluster.Node.Wrapper]
	pgBackRestOptions []string
	onBuilt           []step // when the hosts exist, and nothing runs yet

	store         *externalStore // nil with the embedded etcd
	proxy         *testcluster.Program
	subscriber    *subscriber // nil without that surrounding
	restorePoints restorePoints
	usages        []usage        // after each round
	flights       []flightReader // of the machines
	round         *roundState
}

func (c *cluster) logf(format string, args ...any) {
	fmt.Fprintln(c.diary, time.Now().UTC().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// volume is the path at which each host has its own disk of that name.
func (c *cluster) volume(name string) string { return filepath.Join(c.Dir, volumesDir, name) }

func (c *cluster) buildHosts(ctx context.Context) (err error) {
	options := testcluster.Options{
		Programs: c.Machine.Programs, PGBin: c.Postgres.BinDir, Scope: soakScope, Nodes: len(c.machines),
		Kind: testcluster.EmbedEtcdStore, Layout: testcluster.Namespaces, ConnectTimeout: 15 * time.Second,
		AgentArgs: []string{"--flight-record", flightFile}, Capabilities: c.ClusterOptions.Capabilities,
		Env: []string{"TMPDIR=/tmp", "PATH=" + cmp.Or(c.tools, "/usr/local/bin") + ":/usr/sbin:/usr/bin:/bin"},
	}
	if c.store != nil {
		c.store.choose(&options)
	}
	if c.Cluster, err = testcluster.New(ctx, options); err != nil {
		return err
	}
	if c.diary, err = os.Create(filepath.Join(c.Dir, "soak.log")); err != nil {
		return err
	}
	for i, m := range c.machines {
		m.Node = c.Nodes[i]
		if err := c.buildHost(m); err != nil {
			return fmt.Errorf("%s: %w", m.Name, err)
		}
	}
	wrapped("env", "LOCPATH="+c.Dir+"/locales:"+c.volume(""))(c) // of all hosts, and of each
	err = errors.Join(c.installPostgres(), c.installPgBackRestShim(), runSteps(ctx, c.onBuilt...))
	for _, m := range c.machines {
		m.Wrapper = c.wrapper
	}
	return err
}

// binDir differs between versions only in their number, which is how an agent finds the next one.
func (c *cluster) binDir(p setups.Postgres) string {
	return fmt.Sprintf("%s/postgresql/%d/bin", c.Dir, p.Major)
}

func (c *cluster) installPostgres() (err error) {
	for _, p := range c.Machine.Postgres {
		err = errors.Join(err, os.MkdirAll(filepath.Dir(c.binDir(p)), 0o755), os.Symlink(p.BinDir, c.binDir(p)))
	}
	return err
}

func (c *cluster) buildHost(m *member) error {
	machine, errMachine := m.AddMachine(2048, "")
	_, _, errVolumes := m.MountVolume(volumesDir)
	if err := errors.Join(errMachine, errVolumes, m.MountRunFolder(), m.MountTmp(c.Has(readOnlyTmp))); err != nil {
		return err
	}
	for _, name := range furtherVolumes {
		disk, err := m.AddDisk(filepath.Join(volumesDir, name), 2048)
		if err != nil {
			return err
		}
		machine.Disks = append(machine.Disks, disk)
	}
	m.DataDir, m.SocketDir = filepath.Join(machine.Disk.Dir, soakScope), filepath.Join(m.Dir, socketDir)
	m.Scheme = "https"
	return errors.Join(c.configureRepositories(m), machine.BootWithoutServices(), emptyHost(m))
}

// tendHosts does what timers and configuration management do. Without the trim, the disks' images
// would grow to their full size.
func (c *cluster) tendHosts(ctx context.Context) (err error) {
	for _, m := range c.machines {
		err = errors.Join(err, m.Machine.EachDisk((*testcluster.Disk).Trim))
	}
	if err != nil || c.proxy == nil || c.random.IntN(2) == 0 {
		return err
	}
	return c.loadProxy(ctx)
}

// tablespaces have their directories on each host from the start, as the guide asks of a new one.
var tablespaces = []string{"fast", "later"}

// emptyHost leaves a host as it is before init or join. Nothing may be running there.
func emptyHost(m *member) error {
	m.WalDir = ""
	errs := []error{os.RemoveAll(m.ConfigFile)}
	for _, path := range diskEntries(m) {
		errs = append(errs, os.RemoveAll(path))
	}
	for _, name := range tablespaces {
		_, err := m.MakeDir(filepath.Join(volumesDir, "tablespaces", name), 0o700)
		errs = append(errs, err)
	}
	return errors.Join(append(errs, m.Machine.EachDisk((*testcluster.Disk).Sync))...)
}

// diskEntries lists the top level of the host's disks.
func diskEntries(m *member) (paths []string) {
	for _, disk := range m.Machine.Disks {
		found, _ := filepath.Glob(disk.Dir + "/*") // the pattern is well formed
		paths = append(paths, found...)
	}
	return paths
}

// replaceHosts cuts their power, and puts empty hosts at their addresses.
func replaceHosts(ctx context.Context, hosts ...*member) error {
	return errors.Join(onHosts(fault.PowerCut, hosts).Begin(ctx, nil), bootEmpty(hosts...))
}

// bootEmpty is for hosts that are switched off.
func bootEmpty(hosts ...*member) (err error) {
	for _, m := range hosts {
		err = errors.Join(err, m.Machine.BootWithoutServices(), emptyHost(m))
	}
	return err
}

// onHosts is f on all of them at once. Its steps ignore their node.
func onHosts(f fault.Fault, hosts []*member) fault.Fault {
	var nodes []*testcluster.Node
	for _, m := range hosts {
		nodes = append(nodes, m.Node)
	}
	return fault.On(f, nodes...)
}

// running are those of the hosts whose agents run.
func running(hosts []*member) []*member {
	return slices.DeleteFunc(slices.Clone(hosts), func(m *member) bool { return !m.Running() })
}

func startService(m *member) step {
	return func(context.Context) error { return m.Machine.EnableServices() }
}

func stopService(m *member) step {
	return func(ctx context.Context) error {
		ctx, cancel := m.Setup.WithTimeout(ctx)
		defer cancel()
		m.Machine.DisableServices()
		return m.Stop(ctx)
	}
}

// destroy ends the hosts first, because a client without a timeout waits for them.
func (c *cluster) destroy() error {
	if c.Cluster == nil {
		return nil
	}
	for _, stop := range c.CleanUp {
		stop()
	}
	err := c.Close()
	if c.Ledger != nil && c.Ledger.Workload != nil {
		c.Ledger.Finish()
	}
	return errors.Join(err, c.diary.Close())
}
