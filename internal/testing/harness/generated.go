//go:build linux

package harness

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// The timeouts that the generator writes for etcd.
const (
	GeneratedTTL      = 10 * time.Second
	GeneratedLoopWait = 2 * time.Second
)

// Setup holds the flags that choose a cluster's files and links.
type Setup struct {
	Generated bool
	NoTLS     bool // the generator gets --no-tls
	RoundTrip time.Duration
}

// AddFlags defines -generated and -round-trip.
func (s *Setup) AddFlags(flags *flag.FlagSet) {
	flags.BoolVar(&s.Generated, "generated", false, "run on files from tanist --generate-sample-config; needs root")
	flags.DurationVar(&s.RoundTrip, "round-trip", 0, "round trip time between the members' hosts; needs root")
}

// Apply returns o with this set-up.
func (s Setup) Apply(ctx context.Context, o testcluster.Options) testcluster.Options {
	if s.Generated || s.RoundTrip > 0 {
		o.Layout, o.RoundTrip = testcluster.Namespaces, s.RoundTrip
	}
	if s.Generated {
		o.ConfigText = func(c *testcluster.Cluster, n *testcluster.Node) (string, error) {
			return s.generate(ctx, c, n)
		}
	}
	return o
}

// ownSettings is all that the generator is told besides addresses: folders, the passwords that the
// clients know, and that the benchmark is not to reset this machine.
const ownSettings = `PATRONI_CONFIGURATION=
watchdog: {mode: "off"}
restapi: {authentication: {username: %q, password: %q}}
postgresql:
  data_dir: %q
  bin_dir: %q
  parameters: {unix_socket_directories: %q}
  authentication: {superuser: {password: %q}}
`

// generate runs the README's commands. The hosts share a file system, so a derived file gets the
// folder of its own host.
func (s Setup) generate(ctx context.Context, c *testcluster.Cluster, n *testcluster.Node) (string, error) {
	n.RESTUser, n.RESTPassword = "bench", "rest-secret"
	if !s.NoTLS {
		n.Scheme = "https"
	}
	first := c.Nodes[0]
	own := fmt.Sprintf(ownSettings, n.RESTUser, n.RESTPassword, n.DataDir, c.PGBin, n.SocketDir, c.Password)
	args := []string{"--generate-sample-config", "--scope", c.Scope, fmt.Sprint("--no-tls=", s.NoTLS)}
	switch {
	case n != first:
		args = []string{"--generate-config", "--from", first.ConfigFile}
	case c.Kind == testcluster.EtcdStore:
		args = append(args, "--store", "etcd3://"+strings.Join(c.Store.Addresses(), ","))
	case c.Kind == testcluster.EmbedEtcdStore:
		own += fmt.Sprintf("embedetcd: {data_dir: %q}", n.Dir+"/etcd")
		for i, address := range c.Store.Addresses() {
			host, _, _ := strings.Cut(address, ":")
			args = append(args, fmt.Sprintf("--members=n%d=%s", i+1, host))
		}
	default:
		return "", errors.New("-generated needs the store etcd or embedetcd")
	}
	command := []string{"env", own, c.Programs.Tanist(), n.ConfigFile, "--name", n.Name, "--address", n.Host}
	if out, code, err := c.Run(ctx, append(command, args...)...); err != nil || code != 0 {
		return "", fmt.Errorf("generate the file of %s: exit code %d, %w: %s", n.Name, code, err, out)
	}
	text, err := os.ReadFile(n.ConfigFile)
	return strings.ReplaceAll(string(text), first.Dir, n.Dir), err
}
