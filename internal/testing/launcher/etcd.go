package launcher

import (
	"context"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testtools"
)

// EtcdOptions describe an etcd cluster. Only Client is required.
type EtcdOptions struct {
	Members  int          // 0 means 1
	Tool     string       // a program of package testtools, e.g. "etcd36"; empty for Debian's etcd
	ClientIP string       // where clients are served; empty for the host's IP
	Args     []string     // added to each command line
	TLS      *TLSFiles    // nil for plain HTTP
	Client   *http.Client // makes the readiness checks

	// ProxyPeers, if set, starts a proxy in front of each peer port and returns the proxies' ports.
	// The members then reach each other through these.
	ProxyPeers func(peerPorts []int) (proxyPorts []int, err error)
}

// Etcd is one member of an etcd cluster.
type Etcd struct {
	Server
	URL      string // for clients
	PeerPort int    // where it listens for other members
	PeerURL  string // where other members connect: PeerPort, or the proxy in front of it
}

// PrepareEtcd configures the members of a new cluster.
func PrepareEtcd(h Host, o EtcdOptions) ([]*Etcd, error) {
	program, err := findEtcd(h, o.Tool)
	if err != nil {
		return nil, err
	}
	n := max(o.Members, 1)
	ports, err := h.FreePorts(2 * n)
	if err != nil {
		return nil, err
	}
	clientPorts, peerPorts := ports[:n], ports[n:]
	advertisedPorts := peerPorts
	if o.ProxyPeers != nil {
		if advertisedPorts, err = o.ProxyPeers(peerPorts); err != nil {
			return nil, err
		}
	}
	var members []*Etcd
	for i := range n {
		m := newEtcd(h, o, "m"+strconv.Itoa(i), clientPorts[i], peerPorts[i])
		m.PeerURL = "http://" + h.address(advertisedPorts[i])
		members = append(members, m)
	}
	for _, m := range members {
		token := []string{"--initial-cluster-token", filepath.Base(h.Dir)}
		m.Args = slices.Concat(m.commandLine(h, program, members, o.TLS), token, o.Args)
	}
	return members, nil
}

// PrepareEtcdJoin configures one more member, without TLS, for the running cluster that consists of
// others. The caller adds its PeerURL to the cluster before starting it.
func PrepareEtcdJoin(h Host, others []*Etcd, client *http.Client) (*Etcd, error) {
	ports, err := h.FreePorts(2)
	if err != nil {
		return nil, err
	}
	m := newEtcd(h, EtcdOptions{Client: client}, "j"+strconv.Itoa(ports[0]), ports[0], ports[1])
	program, members := others[0].Args[0], append([]*Etcd{m}, others...)
	m.Args = append(m.commandLine(h, program, members, nil), "--initial-cluster-state", "existing")
	return m, nil
}

func findEtcd(h Host, tool string) (string, error) {
	if tool != "" {
		return h.FindTool(tool)
	}
	program, err := exec.LookPath("etcd")
	if err != nil {
		return "", &testtools.MissingError{Program: "etcd", Hint: "install etcd-server"}
	}
	return program, nil
}

// newEtcd returns a member that has no command line yet.
func newEtcd(h Host, o EtcdOptions, name string, clientPort, peerPort int) *Etcd {
	m := &Etcd{
		Server:   h.newServer("etcd", name, clientPort),
		PeerPort: peerPort,
		PeerURL:  "http://" + h.address(peerPort),
	}
	if o.ClientIP != "" {
		m.Address = net.JoinHostPort(o.ClientIP, strconv.Itoa(clientPort))
	}
	m.URL = urlScheme(o.TLS) + "://" + m.Address
	m.CheckReady = func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, readyCheckTimeout)
		defer cancel()
		_, err := httpGet(ctx, o.Client, m.URL+"/health", nil) // fails without a leader
		return err
	}
	return m
}

// commandLine runs m as one of members.
func (m *Etcd) commandLine(h Host, program string, members []*Etcd, files *TLSFiles) []string {
	var cluster []string
	for _, member := range members {
		cluster = append(cluster, member.Name+"="+member.PeerURL)
	}
	args := []string{
		program,
		"--name", m.Name,
		"--data-dir", m.DataDir,
		"--logger", "zap",
		"--log-level", "warn",
		"--listen-client-urls", m.URL,
		"--advertise-client-urls", m.URL,
		"--listen-peer-urls", "http://" + h.address(m.PeerPort),
		"--initial-advertise-peer-urls", m.PeerURL,
		"--initial-cluster", strings.Join(cluster, ","),
	}
	if files == nil {
		return args
	}
	return append(args,
		"--cert-file", files.Cert,
		"--key-file", files.Key,
		"--trusted-ca-file", files.CA,
		"--client-cert-auth",
	)
}
