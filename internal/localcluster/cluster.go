// Package localcluster runs three members on this machine, for tanist demo and package clustertest.
package localcluster

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/freeport"
)

// Options describe a cluster.
type Options struct {
	Dir, Scope     string
	BinDir         string              // of PostgreSQL
	Program, Title string              // the agent's binary, and the name by which it is called
	Config         []byte              // JSON that is merged into baseConfig
	As             *syscall.Credential // nil for the caller's user
}

// baseConfig is the dynamic configuration. A ttl below 20 s needs minimum_ttl.
const baseConfig = `{"tanist": {"minimum_ttl": 5}, "loop_wait": 1, "maximum_lag_on_failover": 1048576,
	"postgresql": {"use_pg_rewind": true, "parameters": {"wal_log_hints": "on", "shared_buffers": "32MB"}}}`

// configTemplate is a member's file. Except for embedetcd and minimum_ttl, it uses only Patroni's
// keys.
const configTemplate = `scope: %[11]s
name: %[1]s
watchdog: {mode: off} # a killed agent must not reset this machine
restapi:
  listen: %[2]s
  connect_address: %[2]s
embedetcd: # in place of etcd3: the agents run the store themselves
  data_dir: %[3]s/etcd
  client_listen: %[4]s
  peer_listen: %[5]s
  hosts: [%[10]s] # of all members, as their ports differ here
  initial_cluster:
%[6]s
bootstrap:
  dcs: %[12]s
  initdb:
  - encoding: UTF8
  - data-checksums
  pg_hba:
  - host replication all 127.0.0.1/32 scram-sha-256
  - host all all 127.0.0.1/32 scram-sha-256
postgresql:
  listen: %[7]s
  connect_address: %[7]s
  data_dir: %[3]s/data
  bin_dir: %[8]s
  pgpass: %[3]s/pgpass
  authentication:
    superuser: {username: postgres, password: %[9]s}
    replication: {username: replicator, password: %[9]s}
  parameters:
    unix_socket_directories: %[3]s
`

// memberNames are the names of the three members.
var memberNames = []string{"anna", "bert", "carl"}

// Hosts are the members of a cluster.
type Hosts []*Host

// Create makes the hosts' directories and files in o.Dir, and starts nothing.
func Create(o Options) (all Hosts, _ error) {
	settings, _, err := document.Patch([]byte(baseConfig), o.Config)
	if err != nil {
		return nil, err
	}
	ports, err := freeport.Get(4 * len(memberNames))
	if err != nil {
		return nil, err
	}
	password := rand.Text()
	var cluster, clients []string
	for i, name := range memberNames {
		at := func(n int) string { return "127.0.0.1:" + strconv.Itoa(ports[4*i+n]) }
		h := &Host{
			Name: name, IsDown: true, options: o, dir: filepath.Join(o.Dir, name), password: password,
			REST: at(0), postgres: at(1), etcd: at(2), peer: at(3),
		}
		all, clients = append(all, h), append(clients, h.etcd)
		cluster = append(cluster, fmt.Sprintf("    %s: %s", name, h.peer))
	}
	for _, h := range all {
		text := fmt.Sprintf(configTemplate, h.Name, h.REST, h.dir, h.etcd, h.peer, strings.Join(cluster, "\n"),
			h.postgres, o.BinDir, password, strings.Join(clients, ", "), o.Scope, settings)
		if err := cmp.Or(os.Mkdir(h.dir, 0o755), os.WriteFile(h.ConfigFile(), []byte(text), 0o600),
			o.handOver(h.ConfigFile()), o.handOver(h.dir)); err != nil {
			return nil, err
		}
	}
	if o.As != nil {
		return all, os.Chmod(o.Dir, 0o711)
	}
	return all, nil
}

func (o Options) handOver(path string) error {
	if o.As == nil {
		return nil
	}
	return os.Chown(path, int(o.As.Uid), int(o.As.Gid))
}

// Named returns nil if no host has that name.
func (all Hosts) Named(name string) *Host {
	if i := slices.IndexFunc(all, func(h *Host) bool { return h.Name == name }); i >= 0 {
		return all[i]
	}
	return nil
}

// Endpoints are the URLs of etcd.
func (all Hosts) Endpoints() (urls []string) {
	for _, h := range all {
		urls = append(urls, "http://"+h.etcd)
	}
	return urls
}

// Password is that of the superuser.
func (all Hosts) Password() string { return all[0].password }

// Target is the part of a connection string that leads the superuser to the primary.
func (all Hosts) Target() string {
	var hosts, ports []string
	for _, h := range all {
		host, port, _ := strings.Cut(h.postgres, ":")
		hosts, ports = append(hosts, host), append(ports, port)
	}
	return fmt.Sprintf("host=%s port=%s user=postgres target_session_attrs=read-write",
		strings.Join(hosts, ","), strings.Join(ports, ","))
}

// ConnString is Target with the password and a database.
func (all Hosts) ConnString(database string) string {
	database = strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(database)
	return fmt.Sprintf("%s password=%s dbname='%s' sslmode=disable", all.Target(), all.Password(), database)
}
