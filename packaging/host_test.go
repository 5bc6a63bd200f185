package main

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// host is a copy of the Debian root under runc, with an address on a bridge that leads nowhere.
type host struct {
	t             *testing.T
	name, address string
	id            string // of its container and its network namespace
	bridge        string
	dir, root     string
	base          string // the Debian root, below the host's own changes
	process       process
	running       *exec.Cmd
	ssh           []string // the arguments of ssh, if the host is a guest
}

// process says how runc starts a host.
type process struct {
	args, env, capabilities []string
	uid, gid                int
	readOnly                bool
	mounts                  []mount
}

type mount struct {
	Destination string   `json:"destination"`
	Type        string   `json:"type"`
	Source      string   `json:"source"`
	Options     []string `json:"options"`
}

// newHosts makes hosts on one bridge, with the addresses 10.0.0.1 and so on. None runs yet.
func newHosts(t *testing.T, names ...string) []*host {
	return newHostsFrom(t, "../out/_debian-root", "", names...)
}

// newHostsFrom is newHosts with another root. If saved has a directory with a host's name, the host
// begins with those changes to the root.
func newHostsFrom(t *testing.T, root, saved string, names ...string) []*host {
	debian, err := filepath.Abs(root)
	must(t, err)
	bridge := "br" + rand.Text()[:8]
	shell(t, `ip link add "$1" up type bridge`, bridge)
	var hosts []*host
	for i, name := range names {
		h := &host{t: t, name: name, address: fmt.Sprint("10.0.0.", i+1), id: "tanist-" + rand.Text()[:8]}
		h.bridge, h.dir = bridge, filepath.Join(scratch, h.id)
		h.root, h.base = h.dir+"/root", debian
		shell(t, `mkdir -p "$1"/{upper,work,root}; chmod 755 "$1"/upper
			if [ -n "$3" ] && [ -d "$3/$4" ]; then cp -a "$3/$4/." "$1/upper"; fi
			mount -t overlay overlay -o "lowerdir=$2,upperdir=$1/upper,workdir=$1/work" "$1/root"`,
			h.dir, debian, saved, name)
		shell(t, `ip netns add "$1"; ip link add "$1" up master "$2" type veth peer eth0 netns "$1"
			ip -n "$1" address add "$3/24" dev eth0; ip -n "$1" link set eth0 up; ip -n "$1" link set lo up`,
			h.id, bridge, h.address)
		h.write("/etc/hostname", name+"\n")
		t.Cleanup(func() {
			if t.Failed() {
				t.Logf("%s:\n%s", name, h.log())
			}
			h.powerOff()
			shell(t, `umount "$1/root"; if [ -d "$1/disk" ]; then umount "$1/disk"; fi; rm -rf "$1"`, h.dir)
		})
		hosts = append(hosts, h)
	}
	publishNames(hosts, hosts...)
	return hosts
}

// publishNames lets all hosts resolve the names of those that are known, and no others.
func publishNames(all []*host, known ...*host) {
	text := "127.0.0.1 localhost\n"
	for _, h := range known {
		text += h.address + " " + h.name + "\n"
	}
	for _, h := range all {
		h.write("/etc/hosts", text)
	}
}

func (h *host) write(name, text string) {
	h.t.Helper()
	must(h.t, os.MkdirAll(filepath.Dir(h.root+name), 0o755))
	must(h.t, os.WriteFile(h.root+name, []byte(text), 0o644))
}

const runtimeSpec = `{
	"ociVersion": "1.0.2", "hostname": %q, "root": {"path": "root", "readonly": %t}, "mounts": %s,
	"process": {
		"cwd": "/", "user": {"uid": %d, "gid": %d}, "args": %s, "env": %s, "noNewPrivileges": %[2]t,
		"capabilities": {"bounding": %[8]s, "effective": %[8]s, "permitted": %[8]s}
	},
	"linux": {
		"readonlyPaths": ["/proc/sys", "/proc/sysrq-trigger"],
		"seccomp": {
			"defaultAction": "SCMP_ACT_ALLOW",
			"syscalls": [{"names": ["swapon", "swapoff"], "action": "SCMP_ACT_ERRNO"}]
		},
		"namespaces": [
			{"type": "pid"}, {"type": "ipc"}, {"type": "uts"}, {"type": "mount"}, {"type": "cgroup"},
			{"type": "network", "path": "/run/netns/%s"}
		]
	}
}`

// start runs the first process, and returns when commands can be run beside it.
func (h *host) start() {
	h.t.Helper()
	asJSON := func(v any) []byte {
		text, err := json.Marshal(v)
		must(h.t, err)
		return text
	}
	p := h.process
	mounts := append([]mount{
		{"/proc", "proc", "proc", nil}, {"/sys", "sysfs", "sysfs", []string{"ro"}},
		{"/dev", "tmpfs", "tmpfs", []string{"mode=755"}}, {"/dev/shm", "tmpfs", "shm", []string{"mode=1777"}},
		{"/dev/pts", "devpts", "devpts", []string{"newinstance", "ptmxmode=0666"}},
	}, p.mounts...)
	spec := fmt.Appendf(nil, runtimeSpec, h.name, p.readOnly, asJSON(mounts), p.uid, p.gid,
		asJSON(p.args), asJSON(p.env), asJSON(p.capabilities), h.id)
	must(h.t, os.WriteFile(h.dir+"/config.json", spec, 0o644))
	log, err := os.OpenFile(h.dir+"/log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	must(h.t, err)
	defer log.Close()
	shell(h.t, `ip link set "$1" up`, h.id)
	h.running = exec.Command("runc", "run", "--bundle", h.dir, h.id)
	h.running.Stdout, h.running.Stderr = log, log
	must(h.t, h.running.Start())
	h.await(h.name+" runs", "true")
}

// signal sends a signal to the first process, and waits for its exit.
func (h *host) signal(name string) error {
	shell(h.t, `runc kill "$1" "$2"`, h.id, name)
	defer func() { h.running = nil }()
	return h.running.Wait()
}

// powerOff cuts the network first, so that nobody hears of the end.
func (h *host) powerOff() {
	if h.running != nil {
		shell(h.t, `ip link set "$1" down; runc delete --force "$1"`, h.id)
		_ = h.running.Wait() // it was killed
		h.running = nil
	}
}

func (h *host) command(script string) *exec.Cmd {
	if h.ssh != nil {
		return exec.Command("ssh", append(slices.Clone(h.ssh), "set -euo pipefail; cd /srv\n"+script)...)
	}
	return exec.Command("runc", "exec", "--cwd", "/srv", h.id, "bash", "-euo", "pipefail", "-c", script)
}

// run runs a script on the host, in /srv, and returns all that it prints.
func (h *host) run(script string) string {
	h.t.Helper()
	return mustRun(h.t, h.command(script))
}

// await waits until a script succeeds.
func (h *host) await(what, script string) {
	h.t.Helper()
	eventually(h.t, what, func() error {
		_, err := output(h.command(script))
		return err
	})
}

// log returns the end of what the first process and the agent have logged.
func (h *host) log() string {
	const script = `tail -n 40 "$1/log"
		chroot "$1/root" journalctl -D /var/log/journal -u tanist -u 'patroni*' -n 60 -o cat`
	out, _ := exec.Command("sh", "-c", script, "sh", h.dir).CombinedOutput() // a host may have neither
	return string(out)
}

// psql is the command for a superuser's session on the host's own server.
func (h *host) psql() string {
	const psql = "psql -XAtq -v ON_ERROR_STOP=1"
	if h.process.uid == 0 {
		return "setpriv --reuid postgres --regid postgres --init-groups " + psql
	}
	return psql
}

func (h *host) sql(statement string) string {
	h.t.Helper()
	return h.run(h.psql() + " <<'END'\n" + statement + "\nEND")
}

// awaitCluster waits until one of the hosts leads and all others stream, and returns the leader.
func awaitCluster(t *testing.T, hosts ...*host) (leader *host) {
	t.Helper()
	eventually(t, "one leads and the others stream", func() error {
		out, err := output(hosts[0].command("tanistctl list --format json"))
		if err != nil {
			return err
		}
		var rows []struct{ Member, Role, State string }
		must(t, json.Unmarshal(out, &rows))
		leader = nil
		streaming := 0
		for _, row := range rows {
			for _, h := range hosts {
				if h.name == row.Member && row.Role == "Leader" && row.State == "running" {
					leader = h
				} else if h.name == row.Member && row.State == "streaming" {
					streaming++
				}
			}
		}
		if leader == nil || streaming != len(hosts)-1 {
			return fmt.Errorf("the members are %v", rows)
		}
		return leader.answers("select pg_is_in_recovery()", "f")
	})
	return leader
}

// answers returns an error unless the query has that result.
func (h *host) answers(query, want string) error {
	out, err := output(h.command(h.psql() + " <<'END'\n" + query + "\nEND"))
	if got := strings.TrimSpace(string(out)); err == nil && got != want {
		return fmt.Errorf("%s: %s: %s, want %s", h.name, query, got, want)
	}
	return err
}

// addRow commits a row on the leader, and waits until all hosts have that many.
func addRow(leader *host, rows int, hosts ...*host) {
	leader.t.Helper()
	leader.sql("create table if not exists rows (n int); insert into rows values (1)")
	for _, h := range hosts {
		eventually(h.t, "the row is replicated", func() error {
			return h.answers("select count(*) from rows", fmt.Sprint(rows))
		})
	}
}

func without(hosts []*host, absent *host) (rest []*host) {
	for _, h := range hosts {
		if h != absent {
			rest = append(rest, h)
		}
	}
	return rest
}
