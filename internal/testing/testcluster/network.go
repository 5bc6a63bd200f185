//go:build linux

package testcluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/freeport"
)

// Layout is the kind of network that a cluster has.
type Layout int

const (
	// Loopback gives each node an address in 127/8, and free ports.
	Loopback Layout = iota
	// Namespaces gives each node a network namespace. The harness, the store and HAProxy share
	// another one, the hub, whose bridge connects them all. None of this is visible from outside,
	// and it disappears with its last process. It needs root.
	Namespaces
)

// Addresses within the namespaces. They exist nowhere else.
const (
	hubAddress        = "10.99.7.254"
	nodeAddressPrefix = "10.99.7." // followed by the node's number
	// ServiceAddress belongs to no host. Tests use it as a virtual IP address.
	ServiceAddress = nodeAddressPrefix + "200"
	hubMAC         = "02:00:00:00:00:fe"
)

type dialer func(ctx context.Context, network, address string) (net.Conn, error)

// namespace is a network namespace. It exists while its file is open or a process is in it.
type namespace struct{ file *os.File }

// newNamespace makes a namespace whose loopback interface is up.
func newNamespace() (*namespace, error) {
	type result struct {
		ns  *namespace
		err error
	}
	done := make(chan result, 1)
	go func() {
		runtime.LockOSThread() // and never unlocked: the thread ends with the goroutine
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			done <- result{err: fmt.Errorf("make network namespace: %w", err)}
			return
		}
		file, err := os.Open("/proc/thread-self/ns/net")
		done <- result{&namespace{file}, err}
	}()
	r := <-done
	if r.err != nil {
		return nil, r.err
	}
	return r.ns, r.ns.ip("link set lo up")
}

func (n *namespace) close() {
	if n != nil {
		_ = n.file.Close()
	}
}

// do runs f on a thread in the namespace. Processes and sockets that f creates stay in it.
func (n *namespace) do(f func() error) error {
	if n == nil {
		return f()
	}
	runtime.LockOSThread()
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		runtime.UnlockOSThread()
		return err
	}
	defer home.Close()
	if err := unix.Setns(int(n.file.Fd()), unix.CLONE_NEWNET); err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("enter network namespace: %w", err)
	}
	err = f()
	if back := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); back != nil {
		// The thread stays locked, so that no other goroutine runs in the wrong namespace. It ends
		// with this goroutine.
		return errors.Join(err, fmt.Errorf("leave network namespace: %w", back))
	}
	runtime.UnlockOSThread()
	return err
}

// dial connects from within the namespace, or from the process's own if n is nil.
func (n *namespace) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	d := net.Dialer{KeepAlive: -1}
	err = n.do(func() error {
		var err error
		conn, err = d.DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// path names the namespace for other processes. It is valid while this process runs.
func (n *namespace) path() string {
	return "/proc/" + strconv.Itoa(os.Getpid()) + "/fd/" + strconv.Itoa(int(n.file.Fd()))
}

// ip runs the ip program in the namespace, once per line.
func (n *namespace) ip(lines ...string) error { return n.run("ip", lines...) }

// run runs a program in the namespace, once per line of arguments.
func (n *namespace) run(program string, lines ...string) error {
	return n.do(func() error {
		for _, line := range lines {
			out, err := exec.Command(program, strings.Fields(line)...).CombinedOutput()
			if err != nil {
				return fmt.Errorf("%s %s: %w: %s", program, line, err, strings.TrimSpace(string(out)))
			}
		}
		return nil
	})
}

// newHub makes the namespace with the bridge.
func newHub() (*namespace, error) {
	hub, err := newNamespace()
	if err != nil {
		return nil, err
	}
	return hub, hub.ip(
		"link add br0 type bridge forward_delay 0 mcast_snooping 0",
		"link set br0 address "+hubMAC,
		"address add "+hubAddress+"/24 dev br0",
		"link set br0 up",
	)
}

// newHost creates the namespace of node i of n and connects it to the hub. Neighbour entries are
// static, so that a partitioned host causes no "host unreachable" errors, as if it were behind a
// router.
func newHost(hub *namespace, i, n int) (*namespace, error) {
	host, err := newNamespace()
	if err != nil {
		return nil, err
	}
	port := bridgePortName(i)
	if err := hub.ip(
		"link add "+port+" type veth peer name eth0 netns "+host.path(),
		"link set "+port+" up",
		"link set "+port+" master br0",
		"neighbour replace "+nodeAddressPrefix+strconv.Itoa(i)+" lladdr "+hostMAC(i)+" dev br0 nud permanent",
	); err != nil {
		return nil, err
	}
	lines := []string{
		"link set eth0 address " + hostMAC(i),
		"address add " + nodeAddressPrefix + strconv.Itoa(i) + "/24 dev eth0",
		"link set eth0 up",
		"neighbour replace " + hubAddress + " lladdr " + hubMAC + " dev eth0 nud permanent",
	}
	for other := 1; other <= n; other++ {
		if other != i {
			ip := nodeAddressPrefix + strconv.Itoa(other)
			lines = append(lines, "neighbour replace "+ip+" lladdr "+hostMAC(other)+" dev eth0 nud permanent")
		}
	}
	return host, host.ip(lines...)
}

func bridgePortName(i int) string { return "host" + strconv.Itoa(i) }
func hostMAC(i int) string        { return fmt.Sprintf("02:00:00:00:00:%02x", i) }

// freePorts returns n different ports that are free on address and that no other test gets.
func freePorts(ns *namespace, address string, n int) ([]int, error) {
	return freeport.GetWhere(n, func(port int) (free bool) {
		err := ns.do(func() error {
			free = freeport.Free(address, port)
			return nil
		})
		return free && err == nil
	})
}
