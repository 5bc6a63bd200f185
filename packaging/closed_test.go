package main

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

const (
	markedSetting = "MARKED-SETTING"
	clonedRow     = "MARKED-ROW-OF-THE-CLONE"
	laterRow      = "MARKED-ROW-AFTER-THE-FAILOVER"
)

// TestClosed follows the README on three machines. A fourth has the package, but not the file. The
// control generates its files with --no-tls, and shows that the attempts and the capture work.
//
//evidence:wrong-setting may-skip
func TestClosed(t *testing.T) {
	distDir(t)
	for name, flag := range map[string]string{"README": "", "control": " --no-tls"} {
		t.Run(name, func(t *testing.T) {
			all := bootMachines(t, "node1", "node2", "node3", "node4")
			c := watchedCluster{t: t, hosts: all[:3], isOpen: flag != ""}
			c.checkTraffic("start", func() { c.start(flag) }, markedSetting, clonedRow)
			c.checkTraffic("clone", c.clone, clonedRow, c.restLogin())
			c.checkTraffic("failover", c.failover, laterRow)
			c.checkStranger(all[3])
		})
	}
}

type watchedCluster struct {
	t      *testing.T
	hosts  []*host
	isOpen bool
}

func (c watchedCluster) start(flag string) {
	if flag == "" {
		followReadme(c.t, c.hosts)
	} else {
		followGenerator(c.t, c.hosts, func(command string) string {
			return strings.Replace(command, " --scope", flag+" --scope", 1)
		})
	}
	leader := awaitCluster(c.t, c.hosts...)
	leader.run("tanistctl edit-config --force -p archive_command='echo " + markedSetting + "'")
	leader.sql("create table marked (mark text)")
	c.replicate(leader, clonedRow)
}

func (c watchedCluster) clone() {
	leader := awaitCluster(c.t, c.hosts...)
	standby := without(c.hosts, leader)[0]
	standby.write("/var/lib/postgresql/batman/old-copy", "")
	leader.run("tanistctl reinit --force batman " + standby.name)
	eventually(c.t, "the new copy has the row", func() error {
		if _, err := output(standby.command("test ! -e /var/lib/postgresql/batman/old-copy")); err != nil {
			return err
		}
		return standby.answers("select mark from marked", clonedRow)
	})
	awaitCluster(c.t, c.hosts...)
}

// failover also takes the lost leader back.
func (c watchedCluster) failover() {
	lost := awaitCluster(c.t, c.hosts...)
	lost.powerOff()
	leader := awaitCluster(c.t, without(c.hosts, lost)...)
	lost.boot()
	awaitCluster(c.t, c.hosts...)
	c.replicate(leader, laterRow)
}

func (c watchedCluster) replicate(leader *host, row string) {
	leader.sql("insert into marked values ('" + row + "')")
	for _, h := range c.hosts {
		eventually(c.t, "the row is replicated", func() error {
			return h.answers("select count(*) from marked where mark = '"+row+"'", "1")
		})
	}
}

// secrets returns the passwords in the members' file, and tls.secret.
func (c watchedCluster) secrets() (all []string) {
	file := readFile(c.t, c.hosts[0].root+"/etc/patroni/patroni.yml")
	for _, m := range regexp.MustCompile(`(?m)^ +(?:password|secret): (\S+)$`).FindAllStringSubmatch(file, -1) {
		all = append(all, m[1])
	}
	if len(all) < 3 {
		c.t.Fatalf("the file has only %d passwords", len(all))
	}
	return all
}

// restLogin is the login of the REST API as a request carries it.
func (c watchedCluster) restLogin() string {
	file := readFile(c.t, c.hosts[0].root+"/etc/patroni/patroni.yml")
	login := regexp.MustCompile(`(?s)\nrestapi:.*?username: (\S+)\s+password: (\S+)`).FindStringSubmatch(file)
	return base64.StdEncoding.EncodeToString([]byte(login[1] + ":" + login[2]))
}

// checkTraffic captures a step. An open cluster must show the texts that it exposes.
func (c watchedCluster) checkTraffic(name string, step func(), exposes ...string) {
	seen := capture(c.t, step)
	for _, port := range []uint16{5432, 2380, 8008} {
		c.t.Logf("%s: %d bytes on port %d", name, seen.size(port), port)
		if seen.size(port) == 0 {
			c.t.Errorf("%s: nothing was captured on port %d", name, port)
		}
	}
	texts := append(c.secrets(), c.restLogin(), markedSetting, clonedRow, laterRow)
	if c.isOpen {
		texts = exposes
	}
	for _, text := range texts {
		if seen.has(text) != c.isOpen {
			c.t.Errorf("%s: %s is in the capture: %t", name, text, !c.isOpen)
		}
	}
}

// request sends METHOD URL [BODY], trusts any server, and fails unless the status is 2xx.
const request = `
import ssl, sys, urllib.request as r
method, url, *body = sys.argv[1:]
request = r.Request(url, body[0].encode() if body else None, method=method)
print(r.urlopen(request, timeout=20, context=ssl._create_unverified_context()).read().decode())
`

// attempt is a command that must fail on a host without the file.
type attempt struct {
	command     string
	worksIfOpen bool
}

// attemptsOn returns the ways to read and change the cluster through one member.
func attemptsOn(address string) []attempt {
	ctl := "tanistctl -d etcd3://" + address + ":2379 "
	all := []attempt{
		{ctl + "show-config batman", true},
		{ctl + "edit-config batman --force -p work_mem=5MB", true},
		{"psql -w -c 'select 1' -U postgres -h " + address, false},
		{"pg_basebackup -w -D /tmp/copy -U replicator -h " + address, false},
	}
	for _, scheme := range []string{"http", "https"} {
		add := func(method, portAndPath, body string, worksIfOpen bool) {
			command := fmt.Sprintf("python3 request %s %s://%s:%s %s", method, scheme, address, portAndPath, body)
			all = append(all, attempt{command, worksIfOpen && scheme == "http"})
		}
		add("POST", "2379/v3/kv/range", `'{"key": "AA==", "range_end": "AA=="}'`, true)
		add("POST", "2379/v3/kv/put", `'{"key": "eA==", "value": "eA=="}'`, true)
		add("GET", "2380/members", "", true)
		for _, key := range []string{"config", "cluster", "history"} {
			add("GET", "8008/"+key, "", true)
		}
		add("PATCH", "8008/config", `'{"ttl": 99}'`, false)
		add("POST", "8008/reload", "{}", false)
		add("POST", "8008/join", "{}", false)
	}
	return all
}

func (c watchedCluster) checkStranger(stranger *host) {
	stranger.download(earlierDir(c.t), nativeDeb)
	stranger.confirm(installCommand(c.t))
	stranger.write("/srv/request", request)
	const state = "tanistctl show-config; tanistctl history"
	leader := awaitCluster(c.t, c.hosts...)
	before := leader.run(state)
	for _, h := range []*host{leader, without(c.hosts, leader)[0]} {
		for _, a := range attemptsOn(h.address) {
			if out, err := stranger.command(a.command).CombinedOutput(); (err == nil) != (c.isOpen && a.worksIfOpen) {
				c.t.Errorf("%s: %v\n%s", a.command, err, out)
			}
		}
	}
	for _, path := range []string{"primary", "patroni", "metrics", "explain", "events", "ui/data"} {
		out := stranger.run("python3 request GET http://" + leader.address + ":8008/" + path)
		if strings.Contains(out, markedSetting) {
			c.t.Errorf("/%s shows the settings:\n%s", path, out)
		}
	}
	if !c.isOpen {
		c.checkCannotJoin(stranger)
	}
	if after := leader.run(state); (after != before) != c.isOpen {
		c.t.Errorf("the cluster had\n%s\nand has\n%s", before, after)
	}
}

// checkCannotJoin starts an agent with a file that the stranger has generated for this cluster.
func (c watchedCluster) checkCannotJoin(stranger *host) {
	stranger.run(`tanist --generate-sample-config /etc/patroni/patroni.yml --scope batman --name node4 \
			--members node1=10.0.0.1,node2=10.0.0.2,node3=10.0.0.3,node4=10.0.0.4
		systemctl disable --now postgresql; systemctl enable --now tanist`)
	eventually(c.t, "the agent says why it cannot join", func() error {
		_, err := output(stranger.command("journalctl -u tanist | grep 'different values in tls.secret'"))
		return err
	})
	if members := c.hosts[0].run("tanistctl etcd members; tanistctl list"); strings.Contains(members, "10.0.0.4") {
		c.t.Errorf("it has joined:\n%s", members)
	}
}
