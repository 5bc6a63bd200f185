//go:build linux

package testcluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"go.yaml.in/yaml/v3"
	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
	"github.com/tanist-ha/tanist/internal/testing/testmemory"
)

// Node is one host, with an agent, a PostgreSQL server and an address.
type Node struct {
	Name                   string
	Host                   string
	PGPort, RESTPort       int
	Scheme                 string // of the REST API: http or https
	RESTUser, RESTPassword string // the login that the harness sends, if any

	Dir, DataDir, SocketDir string
	ConfigFile, LogFile     string
	Machine                 *Machine // nil without AddMachine
	// Wrapper is a command, such as env or nice, that executes the agent and the programs of Run.
	Wrapper []string

	c      *Cluster
	index  int
	ns     *namespace
	agent  atomic.Pointer[process] // nil until the first start
	cgroup string                  // made by the first FreezeHost, or by LimitCPU

	hasCPULimit bool
	volumes     []volume
}

// Cluster is the one that the node belongs to.
func (n *Node) Cluster() *Cluster { return n.c }

// Others lists the other nodes of the cluster, beginning with the next one.
func (n *Node) Others() []*Node {
	i := slices.Index(n.c.Nodes, n)
	return slices.Concat(n.c.Nodes[i+1:], n.c.Nodes[:i])
}

// PGAddress is the server's host:port.
func (n *Node) PGAddress() string { return hostPort(n.Host, n.PGPort) }

// RESTAddress is the REST API's host:port.
func (n *Node) RESTAddress() string { return hostPort(n.Host, n.RESTPort) }

// WriteConfig writes the agent's configuration file. A running agent does not see it before its
// next start or reload.
func (n *Node) WriteConfig(cfg map[string]any) error {
	raw, err := yaml.Marshal(cfg)
	if err != nil {
		return err
	}
	return n.WriteConfigText(string(raw))
}

// WriteConfigText is WriteConfig for the text of a file.
func (n *Node) WriteConfigText(text string) error {
	if err := os.WriteFile(n.ConfigFile, []byte(text), 0o644); err != nil {
		return err
	}
	return n.c.chownToUser(n.ConfigFile)
}

// FreezeBackends freezes the server's processes whose title contains text, e.g. "walsender". It
// returns their number.
func (n *Node) FreezeBackends(text string) (int, error) {
	return procs.Freeze(procs.Titled(n.DataDir, text))
}

// ThawBackends resumes the processes that FreezeBackends froze, and returns their number.
func (n *Node) ThawBackends(text string) int {
	m := procs.Titled(n.DataDir, text)
	return procs.Signal(procs.Find(m), m, syscall.SIGCONT)
}

// MakeDir makes a folder on the host, owned by the cluster's user.
func (n *Node) MakeDir(name string, mode os.FileMode) (string, error) {
	dir := filepath.Join(n.Dir, name)
	if err := os.Mkdir(dir, mode); err != nil {
		return "", err
	}
	return dir, n.c.chownToUser(dir)
}

// Start starts the agent. It does not wait for anything.
func (n *Node) Start() error {
	if n.Running() {
		return fmt.Errorf("start %s: its agent runs already", n.Name)
	}
	o := n.c.baseSpec
	if err := n.installIfMissing(); err != nil {
		return err
	}
	o.args = slices.Concat(n.Wrapper, []string{n.Program(), n.ConfigFile}, n.c.AgentArgs)
	o.dir, o.logFile, o.ns, o.caps = n.Dir, n.LogFile, n.hostNetwork(), n.c.Capabilities
	ofPod, err := n.podEnvironment()
	if err != nil {
		return err
	}
	o.env, o.volumes = slices.Concat(o.env, ofPod, []string{n.envMarker()}), n.volumes
	agent, err := startProcess(o)
	if err != nil {
		return err
	}
	n.agent.Store(agent)
	if n.hasCPULimit {
		return n.writeCgroupFile("cgroup.procs", strconv.Itoa(n.AgentPID()))
	}
	return nil
}

// Run is Cluster.Run on this host.
func (n *Node) Run(ctx context.Context, args ...string) (output string, code int, err error) {
	return n.RunWatched(ctx, nil, args...)
}

// RunWatched is Run, and also copies the output to watcher as it arrives.
func (n *Node) RunWatched(ctx context.Context, watcher io.Writer, args ...string) (output string, code int, err error) {
	o := n.c.baseSpec
	o.args, o.dir, o.ns, o.volumes = slices.Concat(n.Wrapper, args), n.Dir, n.hostNetwork(), n.volumes
	o.watcher = watcher
	return runToExit(ctx, o)
}

// Program is the agent's executable on this host. Each host has its own, because a guard inherits
// neither the environment nor the folder of its agent, and can be recognized only by its
// executable.
func (n *Node) Program() string { return filepath.Join(n.Dir, "tanist") }

func (n *Node) installIfMissing() error {
	if _, err := os.Stat(n.Program()); err == nil {
		return nil
	}
	if os.Link(n.c.Programs.Tanist(), n.Program()) == nil {
		return nil
	}
	return n.Install(n.c.Programs) // no hard link across file systems
}

// Install replaces the agent's executable with a new file, as a package manager does. Running
// processes keep the old one.
func (n *Node) Install(p Programs) error {
	raw, err := os.ReadFile(p.Tanist())
	if err != nil {
		return err
	}
	if err := writeProgram(n.Program()+".new", raw); err != nil {
		return err
	}
	return os.Rename(n.Program()+".new", n.Program())
}

func (n *Node) hostNetwork() *namespace {
	if n.ns != nil {
		return n.ns
	}
	return n.c.hub
}

// envMarker is the environment variable that identifies the agent and everything it starts.
func (n *Node) envMarker() string { return "TESTNODE=" + n.Dir }

// matchProcesses matches everything that runs on this host: agent, guard, server, tools.
func (n *Node) matchProcesses() procs.Match {
	return procs.Any(procs.InDir(n.Dir), procs.WithEnv(n.envMarker()), procs.Runs(n.Program()))
}

// Guards lists the processes of this host that guard a server, whichever agent started them.
func (n *Node) Guards() []int { return procs.Find(n.matchArmedGuards()) }

// SpareGuards lists the guard processes that guard nothing.
func (n *Node) SpareGuards() []int {
	all, armed := n.matchGuards(), n.matchArmedGuards()
	return procs.Find(func(pid int) bool { return all(pid) && !armed(pid) })
}

// matchGuards matches processes that run the agent's executable under a guard's title, current or
// from earlier releases. A freshly forked guard still has the agent's title and must not match: the
// agent waits for its exec, so freezing it would block the agent.
func (n *Node) matchGuards() procs.Match {
	ours := procs.Runs(n.Program())
	guard := procs.Any(procs.Titled("/", "server-guard"), procs.Titled("/", "tanist: guard"))
	return func(pid int) bool { return pid != n.AgentPID() && ours(pid) && guard(pid) }
}

// matchArmedGuards matches guard processes whose title names a server.
func (n *Node) matchArmedGuards() procs.Match {
	all := n.matchGuards()
	busy := procs.Any(procs.Titled("/", "server-guard of "), procs.Titled("/", "tanist: guard of "))
	return func(pid int) bool { return all(pid) && busy(pid) }
}

// SignalGuards sends sig to all guard processes, including spare ones, and returns their number.
func (n *Node) SignalGuards(sig os.Signal) int {
	m := n.matchGuards()
	return procs.Signal(procs.Find(m), m, sig)
}

// FreezeGuards freezes all guard processes, including spare ones, and returns their number.
func (n *Node) FreezeGuards() (int, error) { return procs.Freeze(n.matchGuards()) }

// HeldProcesses lists the processes of this host that were started to become a server and are still
// held back.
func (n *Node) HeldProcesses() []int {
	here, ours := procs.InDir(n.DataDir), procs.Runs(n.Program())
	return procs.Find(func(pid int) bool { return here(pid) && ours(pid) })
}

// Server lists the processes that work in the data directory.
func (n *Node) Server() []int { return procs.Find(procs.InDir(n.DataDir)) }

// SignalAll sends sig to every process of the host, as a service manager does to end a unit.
func (n *Node) SignalAll(sig os.Signal) int {
	m := n.matchProcesses()
	return procs.Signal(procs.Find(m), m, sig)
}

// Running reports whether the agent runs.
func (n *Node) Running() bool { return n.agent.Load().isRunning() }

// AgentPID is the agent's process ID, or 0 if it was never started.
func (n *Node) AgentPID() int {
	if n.agent.Load() == nil {
		return 0
	}
	return n.agent.Load().cmd.Process.Pid
}

// Processes lists the processes of this host.
func (n *Node) Processes() []int { return procs.Find(n.matchProcesses()) }

// Exit waits for the agent to exit and returns its exit code, or -1 if a signal ended it.
func (n *Node) Exit(ctx context.Context) (code int, err error) {
	select {
	case <-n.agent.Load().done:
		return n.agent.Load().cmd.ProcessState.ExitCode(), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("wait for the end of the agent of %s: %w", n.Name, context.Cause(ctx))
	}
}

// Stop shuts the agent down gracefully (SIGTERM) and waits for its exit.
func (n *Node) Stop(ctx context.Context) error {
	return n.agent.Load().signalAndWait(ctx, syscall.SIGTERM)
}

// Terminate is Stop without waiting.
func (n *Node) Terminate() error { return n.agent.Load().signal(syscall.SIGTERM) }

// Reload sends SIGHUP.
func (n *Node) Reload() error { return n.agent.Load().signal(syscall.SIGHUP) }

// KillAgent kills only the agent, with SIGKILL, and waits for its exit.
func (n *Node) KillAgent(ctx context.Context) error {
	return n.agent.Load().signalAndWait(ctx, syscall.SIGKILL)
}

// FreezeAgent freezes only the agent.
func (n *Node) FreezeAgent() error { return n.agent.Load().freeze() }

// ThawAgent resumes a frozen agent.
func (n *Node) ThawAgent() error { return n.agent.Load().signal(syscall.SIGCONT) }

// Postmaster is the process ID of the server. ok is false while none runs.
func (n *Node) Postmaster() (pid int, ok bool) { return procs.Postmaster(n.DataDir) }

// KillPostmaster ends the postmaster, and only it, with SIGKILL.
func (n *Node) KillPostmaster() error { return n.SignalServer(syscall.SIGKILL) }

// KillHost kills all processes of the host at once: it freezes them all first.
func (n *Node) KillHost(ctx context.Context) error {
	m := n.matchProcesses()
	procs.Signal(procs.Find(m), m, syscall.SIGSTOP)
	if err := procs.Kill(ctx, m); err != nil {
		return err
	}
	return n.awaitAgentExit(ctx)
}

// Wipe is KillHost, and also removes the data directory, as if the host got a new disk.
func (n *Node) Wipe(ctx context.Context) error {
	if err := n.KillHost(ctx); err != nil {
		return err
	}
	testmemory.Remove(n.DataDir)
	return os.RemoveAll(n.DataDir)
}

func (n *Node) awaitAgentExit(ctx context.Context) error {
	if n.agent.Load() == nil {
		return nil
	}
	select {
	case <-n.agent.Load().done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Partition removes the host from the network. Every packet to and from it is dropped, no
// connection is reset, and its processes keep running. It needs the layout Namespaces.
func (n *Node) Partition() error {
	if n.ns == nil {
		return errors.New("partition a host: the cluster has no namespaces")
	}
	return n.c.hub.ip("link set " + bridgePortName(n.index) + " nomaster")
}

// Heal ends a Partition. Without namespaces there can be none.
func (n *Node) Heal() error {
	if n.ns == nil {
		return nil
	}
	return n.c.hub.ip("link set " + bridgePortName(n.index) + " master br0")
}

// HasAddress reports whether the host has an IP address. It needs the layout Namespaces.
func (n *Node) HasAddress(address string) (found bool, err error) {
	err = n.hostNetwork().do(func() error {
		all, err := net.InterfaceAddrs()
		found = slices.ContainsFunc(all, func(a net.Addr) bool { return strings.HasPrefix(a.String(), address+"/") })
		return err
	})
	return found, err
}

// AddAddress gives the host an address of the hosts' network. It needs the layout Namespaces.
func (n *Node) AddAddress(address string) error {
	if n.ns == nil {
		return errors.New("add an address: the cluster has no namespaces")
	}
	return n.ns.ip("address add " + address + "/24 dev eth0")
}

// RemoveAddress takes an address of the hosts' network from the host, as a reboot would. It needs
// the layout Namespaces.
func (n *Node) RemoveAddress(address string) error {
	if n.ns == nil {
		return errors.New("remove an address: the cluster has no namespaces")
	}
	return n.ns.ip("address delete " + address + "/24 dev eth0")
}

// DialInside connects to address from within the host, even during a Partition.
func (n *Node) DialInside(ctx context.Context, network, address string) (net.Conn, error) {
	return n.hostNetwork().dial(ctx, network, address)
}

// WriteFile writes a file in the host's folder for its processes to read and write, and returns its
// path.
func (n *Node) WriteFile(name, text string) (string, error) {
	path := filepath.Join(n.Dir, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		return "", err
	}
	return path, n.c.chownToUser(path)
}

// MountTmpfs mounts a tmpfs of the given size in the host's folder, owned by the cluster's user.
// Calling it again with the same name changes the size. It needs root. The reaper unmounts it.
func (n *Node) MountTmpfs(name string, megabytes int) (dir string, err error) {
	dir = filepath.Join(n.Dir, name)
	flags := uintptr(unix.MS_REMOUNT)
	if err := os.Mkdir(dir, 0o700); err == nil {
		flags = 0
	} else if !errors.Is(err, os.ErrExist) {
		return "", err
	}
	if err := unix.Mount("tmpfs", dir, "tmpfs", flags, fmt.Sprintf("size=%dm,mode=700", megabytes)); err != nil {
		return "", fmt.Errorf("mount a file system of %d MB: %w", megabytes, err)
	}
	return dir, n.c.chownToUser(dir)
}

// Log is everything that the agent has written, over all its starts.
func (n *Node) Log() string {
	raw, err := os.ReadFile(n.LogFile)
	if err != nil {
		return err.Error()
	}
	return string(raw)
}

// WaitLog waits until the agent's log contains text.
func (n *Node) WaitLog(ctx context.Context, text string) error {
	return poll(ctx, 50*time.Millisecond, "the log of "+n.Name+" to say "+text, func() (bool, string) {
		log := n.Log()
		return bytes.Contains([]byte(log), []byte(text)), tail(log, 500)
	})
}

// HelperProcesses lists the agent's helper processes: those of this host that are not the agent and
// do not run in the server's data directory.
func (n *Node) HelperProcesses() []int {
	var found []int
	for _, pid := range procs.Find(procs.Any(procs.WithEnv(n.envMarker()), procs.Runs(n.Program()))) {
		if pid != n.AgentPID() && !procs.InDir(n.DataDir)(pid) {
			found = append(found, pid)
		}
	}
	return found
}

// WaitResponse waits until the REST API returns any response. It polls every millisecond.
func (n *Node) WaitResponse(ctx context.Context) error {
	return poll(ctx, time.Millisecond, "an answer of "+n.Name, func() (bool, string) {
		_, _, err := n.Probe(ctx, "/liveness")
		return err == nil, fmt.Sprint(err)
	})
}
