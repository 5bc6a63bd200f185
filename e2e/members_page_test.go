//go:build linux

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// memberGuides are the pages whose commands create a cluster and change its members.
var memberGuides = []string{"first-cluster.md", "existing-server.md", "members.md", "reference/members.md"}

// The headings above the commands that create an empty cluster.
const (
	initHeading      = "Create the cluster and add two hosts"
	generatorHeading = "Generate the files"
)

// membersPage runs the commands of memberGuides on hosts of the harness. These have no systemd,
// sudo or ssh: the harness starts and stops what systemctl would, runs everything as the cluster's
// user, and writes to the other host's folder. Paths and addresses are replaced by its own.
type membersPage struct {
	*cluster
	text     string
	home     string   // stands for /var/lib/postgresql; each host has its own under this path
	env      []string // for the commands, not for the agents
	replace  []string // pairs of the page's text and ours
	stopUnit func()   // stops the server that PostgreSQL's unit runs on node1

	isExternal bool // the DCS is not the embedded etcd, so that members cannot join with a token
}

func newMembersPage(t *testing.T, store testcluster.Kind, hosts int) *membersPage {
	t.Helper()
	tier.NeedAll(t)
	if !strings.HasPrefix(pgtest.BinDir(t), "/usr/lib/postgresql/") {
		t.Skip("the page is for a distribution's packages, with their tools and their folder of sockets")
	}
	var text []byte
	for _, name := range memberGuides {
		page, err := os.ReadFile("../docs/" + name)
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, page...)
	}
	c := newCluster(t, testcluster.Options{Layout: testcluster.Namespaces, Kind: store, Nodes: hosts, Scope: "batman"})
	p := &membersPage{cluster: c, text: string(text)}
	for i, n := range c.Nodes {
		n.Name = "node" + strconv.Itoa(i+1)
		c.must(os.Remove(n.ConfigFile))
		c.must(n.MountRunFolder())
		home, _, err := n.MountVolume("home")
		c.must(err)
		p.home = home
		p.replace = append(p.replace, "10.0.0."+strconv.Itoa(i+1), n.Host)
	}
	p.env = []string{"PATH=" + c.Programs.Dir + ":" + c.PGBin + ":/usr/bin:/bin"}
	if store == testcluster.EmbedEtcdStore {
		p.env = append(p.env, "PATRONI_EMBEDETCD_DATA_DIR="+p.home+"/etcd")
	}
	return p
}

// commands returns the command lines below a heading, up to the next one. Lines that are joined
// by && stay apart, as each must succeed.
func (p *membersPage) commands(heading string) []string {
	_, section, found := strings.Cut(p.text, "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	section = regexp.MustCompile("(?s)```.*?```").ReplaceAllString(section, "") // output
	var lines []string
	section = strings.NewReplacer("\\\n", "", "|\n", "|", " &&\n", "\n").Replace(section)
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "    ") {
			lines = append(lines, strings.Join(strings.Fields(line), " "))
		}
	}
	if !found || len(lines) == 0 {
		p.t.Fatalf("the page has no commands below %q", heading)
	}
	return lines
}

// blocks splits the commands below a heading at each comment that names hosts.
func (p *membersPage) blocks(heading string) (blocks [][]string) {
	for _, line := range p.commands(heading) {
		if strings.HasPrefix(line, "# on ") {
			blocks = append(blocks, nil)
		}
		blocks[len(blocks)-1] = append(blocks[len(blocks)-1], line)
	}
	return blocks
}

func (p *membersPage) play(heading string) {
	p.t.Helper()
	p.playBlocks(p.blocks(heading)...)
}

func (p *membersPage) playBlocks(blocks ...[]string) {
	p.t.Helper()
	for _, block := range blocks {
		for name := range strings.SplitSeq(strings.TrimPrefix(block[0], "# on "), ", ") {
			for _, line := range block[1:] {
				p.playLine(p.host(name), line)
			}
		}
	}
}

func (p *membersPage) host(name string) *testcluster.Node {
	return p.Nodes[slices.IndexFunc(p.Nodes, func(n *testcluster.Node) bool { return n.Name == name })]
}

func (p *membersPage) playLine(n *testcluster.Node, line string) {
	p.t.Helper()
	switch {
	case line == "sudo systemctl enable --now tanist":
		p.shell(n, "tanist --validate-config -i /etc/patroni/patroni.yml")
		p.must(n.Start())
	case strings.HasPrefix(line, "sudo tanist init "):
		p.setUpMember(n, line+" --address "+n.Host)
	case strings.HasPrefix(line, "sudo tanist join "):
		token := p.shell(p.Nodes[0], "tanistctl token create 2>/dev/null")
		p.setUpMember(n, "echo "+token+" | "+line)
	case line == "sudo systemctl disable --now tanist":
		p.mustDo(n.Stop)
	case line == "sudo systemctl disable --now postgresql":
		// Debian's unit of that name returns before the servers have stopped.
	case strings.HasPrefix(line, "sudo systemctl disable --now postgresql-"),
		strings.HasPrefix(line, "sudo systemctl stop postgresql@"):
		if n == p.Nodes[0] && p.stopUnit != nil {
			p.stopUnit()
		}
	default:
		p.shell(n, line)
	}
}

// setUpMember runs tanist init or tanist join, and starts and waits as they would under systemd.
func (p *membersPage) setUpMember(n *testcluster.Node, line string) {
	p.t.Helper()
	p.shell(n, line+" --name "+n.Name+" --no-start --config /etc/patroni/patroni.yml")
	p.must(n.Start())
	works := regexp.MustCompile(n.Name + ` .*(Leader +\| running|streaming)`)
	eventually(p.t, n.Name+" is the primary or streams", func() (bool, string) {
		out, _ := p.try(n, "tanistctl list")
		return works.MatchString(out), out
	})
}

// awaitHealthy first takes the login from each host's file, as a closed cluster shows its members
// to nobody else.
func (p *membersPage) awaitHealthy() *testcluster.Node {
	p.t.Helper()
	for _, n := range p.Nodes {
		// A host may have no file yet. The agent reports what is wrong with one.
		if cfg, _, _ := config.Load(config.Options{Path: n.ConfigFile}); cfg != nil && cfg.TLS.Secret != "" {
			n.Scheme, n.RESTUser, n.RESTPassword = "https", cfg.RestAPI.Username, string(cfg.RestAPI.Password)
		}
	}
	return p.cluster.awaitHealthy()
}

// shell runs a line that must succeed, and returns its output.
func (p *membersPage) shell(n *testcluster.Node, line string) string {
	p.t.Helper()
	out, ok := p.try(n, line)
	if !ok {
		p.t.Fatalf("%s: %s:\n%s", n.Name, line, out)
	}
	p.t.Logf("%s: %s\n%s", n.Name, line, out)
	return strings.TrimSpace(out)
}

func (p *membersPage) try(n *testcluster.Node, line string) (output string, ok bool) {
	const file = "/etc/patroni/patroni.yml"
	if local, remote, found := strings.Cut(line, "| ssh "); found {
		name, command, _ := strings.Cut(remote, " ")
		line = local + "| " + strings.ReplaceAll(command, file, p.host(name).ConfigFile)
	}
	pairs := []string{"sudo -u postgres ", "", "sudo ", "", file, n.ConfigFile, "/tmp/node1.yml", n.Dir + "/node1.yml"}
	line = strings.NewReplacer(slices.Concat(p.replace, pairs)...).Replace(line)
	ctx, cancel := p.ctx()
	defer cancel()
	out, code, err := n.Run(ctx, slices.Concat([]string{"env", "PATRONICTL_CONFIG_FILE=" + n.ConfigFile}, p.env,
		[]string{"bash", "-o", "pipefail", "-c", line})...)
	p.must(err)
	return out, code == 0
}

// awaitQuery waits until a query on a node gives the wanted result.
func (p *membersPage) awaitQuery(n *testcluster.Node, sql, want string) {
	p.t.Helper()
	eventually(p.t, sql+" gives "+want+" on "+n.Name, func() (bool, string) {
		rows, err := p.SQL(p.t.Context(), n, sql)
		return err == nil && len(rows) == 1 && rows[0][0] == want, fmt.Sprint(rows, err)
	})
}

// hostPath is where the harness finds a file below a host's home.
func (p *membersPage) hostPath(n *testcluster.Node, below string) string {
	return filepath.Join(n.Dir, "home", below)
}

func (p *membersPage) major() string { return strconv.Itoa(pgtest.Major(p.t, p.PGBin)) }
