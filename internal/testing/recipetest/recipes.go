//go:build linux

// Package recipetest follows the recipes of docs/applications.md, side by side on one cluster with
// the layout Namespaces, and lets clients write through each. It reads them from the page, and
// changes only addresses and paths. The end-to-end tests and `bench recipes` share it.
package recipetest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/proxy/haproxy"
	"github.com/tanist-ha/tanist/internal/testing/routetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// The recipes' names.
const (
	Libpq          = "libpq"
	JDBC           = "JDBC"
	PgBouncer      = "PgBouncer"
	Pgx            = "pgx"
	HAProxy        = "HAProxy"
	ServiceAddress = "service address"
	OtherHAProxy   = "other HAProxy" // see Load.AddOtherHAProxy
)

const (
	python  = "/usr/bin/python3" // the one that Debian's psycopg2 is for
	jdbcJar = "/usr/share/java/postgresql.jar"
)

// recipes return the command of a client program, after starting what that connects to.
var recipes = []struct {
	name  string
	setUp func(context.Context, *testcluster.Cluster) (command []string, err error)
}{
	{Libpq, setUpLibpq}, {JDBC, setUpJDBC}, {PgBouncer, setUpPgBouncer}, {Pgx, setUpPgx},
	{HAProxy, setUpHAProxy}, {ServiceAddress, setUpServiceAddress},
}

// ClusterOptions describe a cluster whose members move the service address.
func ClusterOptions(ctx context.Context, dynamic map[string]any) (testcluster.Options, error) {
	script, errScript := readFromCheckout(ctx, "examples/serviceaddress/service-address")
	settings, errSettings := Block(ctx, Manual, "on_role_change:")
	_, errUnit := Block(ctx, Manual, "AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW\n")
	config := func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
		path, err := n.WriteFile("service-address", script)
		if err = errors.Join(err, os.Chmod(path, 0o755)); err != nil {
			return nil, err
		}
		var added struct{ PostgreSQL map[string]any }
		if err := yaml.Unmarshal([]byte(strings.ReplaceAll(settings, "/usr/share/tanist", n.Dir)), &added); err != nil {
			return nil, fmt.Errorf("read the settings for a service address: %w", err)
		}
		cfg, err := testcluster.BaseConfig(c, n)
		testcluster.Set(cfg, "bootstrap.dcs.postgresql.parameters.max_connections", MaxClients)
		for key, value := range added.PostgreSQL {
			testcluster.Set(cfg, "postgresql."+key, value)
		}
		return cfg, err
	}
	return testcluster.Options{
		Layout: testcluster.Namespaces, Dynamic: dynamic, Config: config,
		Capabilities: []uintptr{unix.CAP_NET_ADMIN, unix.CAP_NET_RAW},
	}, errors.Join(errScript, errSettings, errUnit)
}

// checkInstalled returns a *testcluster.MissingError for the first client or tool that is missing.
func checkInstalled(ctx context.Context) error {
	for _, command := range [][]string{
		{python, "-c", "import psycopg2"}, {"javac", "-version"}, {"test", "-e", jdbcJar}, {"arping", "-V"},
		{"curl", "-V"},
	} {
		if exec.CommandContext(ctx, command[0], command[1:]...).Run() != nil {
			return &testcluster.MissingError{Program: strings.Join(command, " "), Hint: "make packages-recipes"}
		}
	}
	return nil
}

// printedBlock returns a connection string of the page. It must begin with what tanistctl prints.
func printedBlock(ctx context.Context, c *testcluster.Cluster, marker string, args ...string) (string, error) {
	block, err := Block(ctx, Manual, marker)
	if err != nil {
		return "", err
	}
	out, code, err := c.Ctl(ctx, args...)
	if err != nil {
		return "", err
	}
	if code != 0 || !strings.HasPrefix(block, strings.TrimSpace(out)) {
		return "", fmt.Errorf("tanistctl %v prints %q, and the page has %q", args, out, block)
	}
	return strings.TrimSpace(block), nil
}

func setUpLibpq(ctx context.Context, c *testcluster.Cluster) ([]string, error) {
	conninfo, err := printedBlock(ctx, c, "target_session_attrs=read-write\n    dbname", "dsn", "--all")
	if err != nil {
		return nil, err
	}
	return libpqClient(conninfo), nil
}

func setUpJDBC(ctx context.Context, c *testcluster.Cluster) ([]string, error) {
	url, err := printedBlock(ctx, c, "jdbc:", "dsn", "--all", "--jdbc", "app")
	if err != nil {
		return nil, err
	}
	source, err := c.WriteFile("Client.java", javaSource)
	// One compiler tier and one collector thread leave the processors to the cluster.
	return []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", jdbcJar, source, url}, err
}

func setUpPgx(ctx context.Context, c *testcluster.Cluster) ([]string, error) {
	connect, err := Block(ctx, Manual, "pgxroute.Configure")
	if err != nil {
		return nil, err
	}
	source, err := c.WriteFile("client.go", goSource+connect)
	if err != nil {
		return nil, err
	}
	program := filepath.Join(c.Dir, "pgx-client")
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", program, source).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("build the page's code: %w\n%s", err, out)
	}
	return []string{program}, nil
}

func setUpHAProxy(ctx context.Context, c *testcluster.Cluster) ([]string, error) {
	return runPrintedHAProxy(ctx, c, c.Programs.Tanistctl(), 5000)
}

// MaxClients is HAProxy's maxconn, PgBouncer's max_client_conn and PostgreSQL's max_connections.
const MaxClients = 1000

// runPrintedHAProxy runs the file that a tanistctl prints, and returns the command of its client.
func runPrintedHAProxy(ctx context.Context, c *testcluster.Cluster, tanistctl string, port int) ([]string, error) {
	if _, err := exec.LookPath("haproxy"); err != nil {
		return nil, &testcluster.MissingError{Program: "haproxy", Hint: "make packages-recipes"}
	}
	text, code, err := c.Run(ctx, tanistctl, "-c", c.Nodes[0].ConfigFile,
		"haproxy", "--bind", c.Address, "--port", fmt.Sprint(port))
	if err != nil || code != 0 {
		return nil, errors.Join(fmt.Errorf("print HAProxy's file: exit code %d: %s", code, text), err)
	}
	name := fmt.Sprint("haproxy-", port)
	file, err := c.WriteFile(name+".cfg", Unprivileged(text))
	if err != nil {
		return nil, err
	}
	// The standbys fail their first check for the primary.
	err = startAndAwait(ctx, c, name, "is DOWN", "haproxy", "-db", "-n", fmt.Sprint(MaxClients), "-f", file)
	return libpqClient(fmt.Sprintf("host=%s port=%d dbname=app user=app", c.Address, port)), err
}

// StartHAProxy runs the file of tanistctl haproxy, and returns when it has found the primary.
// edits are pairs of old and new text.
func StartHAProxy(
	ctx context.Context, c *testcluster.Cluster, checks haproxy.Checks, edits ...string,
) (*testcluster.HAProxy, error) {
	var members []dcs.RosterEntry
	for _, n := range c.Nodes {
		members = append(members,
			dcs.RosterEntry{Name: n.Name, APIURL: "http://" + n.RESTAddress(), ConnURL: "postgres://" + n.PGAddress()})
	}
	o := haproxy.Default
	o.Checks = checks
	text, err := haproxy.Config(members, o)
	if err != nil {
		return nil, err
	}
	text = strings.NewReplacer(edits...).Replace(text)
	const stats = "listen stats\n  bind *:7000\n  mode http\n  stats uri /\n"
	h, err := c.StartHAProxy(ctx, strings.ReplaceAll(Unprivileged(text), haproxy.CAFile, c.Authority.CA())+stats, nil)
	if err != nil {
		return nil, err
	}
	return h, h.WaitServers(ctx, "primary", 1)
}

// Unprivileged lets a user other than root run a file from tanistctl haproxy.
func Unprivileged(file string) string {
	return strings.NewReplacer("  user haproxy\n", "", "  group haproxy\n", "").Replace(file)
}

func setUpServiceAddress(ctx context.Context, c *testcluster.Cluster) ([]string, error) {
	conninfo, err := Block(ctx, Manual, "host=10.0.0.200")
	if err != nil {
		return nil, err
	}
	return libpqClient(conninfo), nil
}

// debianIni has the sections of Debian's pgbouncer.ini, in their order.
const debianIni = `[databases]
[users]
[pgbouncer]
listen_addr = %s
listen_port = 6432
unix_socket_dir = %s
max_client_conn = %[3]d
auth_type = trust
auth_file = %[2]s/userlist.txt
`

func setUpPgBouncer(ctx context.Context, c *testcluster.Cluster) ([]string, error) {
	program, errProgram := routetest.FindPgBouncer()
	dir, errDir := c.MakeDir("pgbouncer")
	steps, errSteps := Block(ctx, Manual, "install -d")
	ini, errIni := Block(ctx, Manual, "server_login_retry")
	follower, errFollower := Block(ctx, Manual, "console:")
	if err := errors.Join(errProgram, errDir, errSteps, errIni, errFollower); err != nil {
		return nil, err
	}
	paths := strings.NewReplacer("/etc/pgbouncer", dir, "/var/run/postgresql", dir)
	if out, code, err := c.Run(ctx, "sh", "-ec", paths.Replace(steps)); err != nil || code != 0 {
		return nil, errors.Join(fmt.Errorf("make the included file: exit code %d: %s", code, out), err)
	}
	_, errUsers := c.WriteFile("pgbouncer/userlist.txt", `"app" ""`+"\n")
	ini = fmt.Sprintf(debianIni, c.Address, dir, MaxClients) + paths.Replace(ini)
	ini, errIni = c.WriteFile("pgbouncer/pgbouncer.ini", ini)
	// This cluster has neither TLS nor a login, as the other recipes assume.
	follower = regexp.MustCompile(`restapi: .*`).ReplaceAllString(strings.ReplaceAll(follower, "https:", "http:"), "")
	follower, errFollower = c.WriteFile("pgbouncer/tanist.yml", paths.Replace(follower))
	if err := errors.Join(errUsers, errIni, errFollower); err != nil {
		return nil, err
	}
	if err := startAndAwait(ctx, c, "pgbouncer", "process up", program, ini); err != nil {
		return nil, err
	}
	err := startAndAwait(ctx, c, "follower", "using the primary", c.Programs.Tanist(), "route", "pgbouncer", follower)
	if err != nil {
		return nil, err
	}
	return libpqClient("host=" + c.Address + " port=6432 dbname=app user=app"), nil
}

// startAndAwait starts a program, and waits for text in its output.
func startAndAwait(ctx context.Context, c *testcluster.Cluster, name, text string, command ...string) error {
	p, err := c.StartProgram(name, command...)
	if err != nil {
		return err
	}
	return testcluster.Await(ctx, name+" to start", func(context.Context) error {
		if log := p.Log(); !strings.Contains(log, text) {
			return errors.New(log)
		}
		return nil
	})
}
