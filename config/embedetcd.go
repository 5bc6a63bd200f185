package config

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/log/redact"
)

// EmbedEtcd is the section embedetcd, which Patroni does not have: an etcd member that runs inside
// the agent, so that three machines need no separate store. A witness (tanist witness) reads it,
// too.
//
//	embedetcd:
//	  name: node1                      # in the etcd cluster; the member's own name unless set
//	  data_dir: /var/lib/tanist/etcd   # required; beside the data directory, not in it
//	  client_listen: 10.0.0.1:2379     # one or a list, HOST:PORT or URL;
//	                                   # the hosts of peer_listen with port 2379 unless set
//	  peer_listen: 10.0.0.1:2380       # required
//	  client_advertise: 10.0.0.1:2379  # what others connect to; client_listen unless set
//	  peer_advertise: 10.0.0.1:2380    # peer_listen unless set
//	  initial_cluster:                 # a mapping or a list of NAME=URL; for new, the same on all
//	    node1: 10.0.0.1:2380
//	    node2: 10.0.0.2:2380
//	    node3: 10.0.0.3:2380
//	  hosts: [10.0.0.1:2379, ...]      # client addresses of all members; the hosts of
//	                                   # initial_cluster with this member's port unless set
//	  initial_cluster_state: new       # or existing: never bootstrap, wait for a running cluster
//	  initial_cluster_token: batman    # the scope unless set
//	  protocol: http                   # for clients and peers; https uses the files below
//	  cert: /etc/tanist/etcd.pem
//	  key: /etc/tanist/etcd-key.pem
//	  cacert: /etc/tanist/ca.pem       # if set, clients and peers need certificates
//	  heartbeat_interval: 100          # ms; not less than the longest round trip between members
//	  election_timeout: 1000           # ms; at least ten heartbeats
//	  auto_compaction_mode: periodic   # or revision
//	  auto_compaction_retention: 10    # minutes for which old versions are kept, or their number
//	  quota_backend_bytes: 268435456   # size of the database that makes etcd refuse writes
type EmbedEtcd struct {
	Name                            string
	DataDir                         string
	ClientListen, PeerListen        []string // URLs
	ClientAdvertise, PeerAdvertise  []string // URLs
	Hosts                           []string // URLs of all members for clients, this one's first
	InitialCluster                  []EtcdMember
	InitialClusterState             string
	InitialClusterToken             string
	Protocol                        string
	CACert, Cert, Key               string
	FromSecret                      bool // those are the files that the member issues: see [TLS]
	HeartbeatInterval, ElectionTime int  // milliseconds; 0: etcd's own, 100 and 1000
	CompactByRevision               bool
	CompactKeep                     int64 // minutes, or revisions; 0: 10 minutes
	QuotaBytes                      int64 // 0: 256 MiB
}

// EtcdMember is one member of the initial cluster.
type EtcdMember struct {
	Name string
	URL  string // the peer URL
}

// InitialClusterString is the form that etcd takes: NAME=URL,NAME=URL.
func (e *EmbedEtcd) InitialClusterString() string {
	parts := make([]string, len(e.InitialCluster))
	for i, m := range e.InitialCluster {
		parts[i] = m.Name + "=" + m.URL
	}
	return strings.Join(parts, ",")
}

func readEmbedEtcd(s *document.Section, c *Config) *EmbedEtcd {
	if !s.Present() {
		return nil
	}
	protocols := []string{"http", "https"} // the first is the default
	if c.TLS.Secret != "" {
		slices.Reverse(protocols)
	}
	e := &EmbedEtcd{
		Name:                s.Text("name", c.Name),
		DataDir:             readDirectory(s, "data_dir"),
		Protocol:            s.OneOf("protocol", protocols...),
		InitialClusterState: s.OneOf("initial_cluster_state", "new", "existing"),
		InitialClusterToken: s.Text("initial_cluster_token", c.Scope),
		CACert:              s.Text("cacert", ""),
		Cert:                s.Text("cert", ""),
		Key:                 s.Text("key", ""),
		HeartbeatInterval:   int(s.Integer("heartbeat_interval", 0, 0, 10_000, "ms")),
		ElectionTime:        int(s.Integer("election_timeout", 0, 0, 50_000, "ms")),
		CompactByRevision:   s.OneOf("auto_compaction_mode", "periodic", "revision") == "revision",
		CompactKeep:         s.Integer("auto_compaction_retention", 0, 0, 1_000_000, ""),
		QuotaBytes:          s.Integer("quota_backend_bytes", 0, 16<<20, 8<<30, ""),
	}
	e.ClientListen = e.readURLs(s, "client_listen", 2379)
	e.PeerListen = e.readURLs(s, "peer_listen", 2380)
	e.ClientAdvertise = e.readURLs(s, "client_advertise", 2379)
	e.PeerAdvertise = e.readURLs(s, "peer_advertise", 2380)
	if len(e.ClientListen) == 0 {
		e.ClientListen = e.withPort(e.PeerListen, "2379")
	}
	e.ClientAdvertise = e.advertisedURLs(s, "client_advertise", e.ClientAdvertise, e.ClientListen)
	e.PeerAdvertise = e.advertisedURLs(s, "peer_advertise", e.PeerAdvertise, e.PeerListen)
	e.InitialCluster = e.readInitialCluster(s)
	e.Hosts = e.readClientURLs(s)
	if c.TLS.Secret != "" {
		e.FromSecret = e.Cert == "" && e.Key == "" && e.CACert == ""
		e.checkClosed(s)
	}
	e.check(s)
	s.Done()
	return e
}

// withPort returns the hosts of urls with the section's protocol and the given port.
func (e *EmbedEtcd) withPort(urls []string, port string) []string {
	var out []string
	for _, text := range urls {
		if u, err := url.Parse(text); err == nil {
			out = append(out, e.Protocol+"://"+net.JoinHostPort(u.Hostname(), port))
		}
	}
	return out
}

// readClientURLs returns the client addresses of all members. The store is available as long as a
// majority of them is, even if the local member is down.
func (e *EmbedEtcd) readClientURLs(s *document.Section) []string {
	others := e.readURLs(s, "hosts", 2379)
	if !s.Has("hosts") && len(e.ClientAdvertise) > 0 {
		port := "2379"
		if u, err := url.Parse(e.ClientAdvertise[0]); err == nil {
			port = u.Port()
		}
		for _, m := range e.InitialCluster {
			if m.Name != e.Name {
				others = append(others, e.withPort([]string{m.URL}, port)...)
			}
		}
	}
	out := slices.Clone(e.ClientAdvertise)
	for _, u := range others {
		if !slices.Contains(out, u) {
			out = append(out, u)
		}
	}
	return out
}

// readURLs reads a list of addresses, HOST:PORT or URL.
func (e *EmbedEtcd) readURLs(s *document.Section, key string, port int) []string {
	var out []string
	for _, w := range s.Words(key) {
		if u, ok := e.parseURL(s, s.At(key), w, port); ok {
			out = append(out, u)
		}
	}
	return out
}

func (e *EmbedEtcd) parseURL(s *document.Section, path []string, text string, port int) (string, bool) {
	scheme, host := e.Protocol, text
	if before, after, ok := strings.Cut(text, "://"); ok {
		scheme, host = before, strings.TrimSuffix(after, "/")
	}
	hp, err := ParseHostPort(host, port)
	if err != nil || scheme != "http" && scheme != "https" {
		s.Reader.Fail(path, fmt.Sprintf("%q is not an address", redact.Address(text)),
			"write HOST:PORT, http://HOST:PORT or https://HOST:PORT")
		return "", false
	}
	return scheme + "://" + hp.String(), true
}

func (e *EmbedEtcd) advertisedURLs(s *document.Section, key string, own, listen []string) []string {
	if len(own) > 0 {
		return own
	}
	for _, u := range listen {
		if hp, err := ParseHostPort(strings.SplitN(u, "://", 2)[1], 0); err == nil && hp.Wildcard() {
			s.Reader.Fail(s.At(key), "is required, because the listen address is a wildcard",
				"write the address that the other members connect to")
		}
	}
	return listen
}

func (e *EmbedEtcd) readInitialCluster(s *document.Section) []EtcdMember {
	var out []EtcdMember
	add := func(path []string, name, address string) {
		if u, ok := e.parseURL(s, path, address, 2380); ok {
			out = append(out, EtcdMember{strings.TrimSpace(name), u})
		}
	}
	if m, ok := s.Get("initial_cluster").(map[string]any); ok {
		sub := s.Sub("initial_cluster")
		for _, name := range s.Reader.Tree.Ordered(sub.Path, m) {
			add(sub.At(name), name, sub.Text(name, ""))
		}
		return out
	}
	for _, w := range s.Words("initial_cluster") {
		name, address, ok := strings.Cut(w, "=")
		if !ok {
			s.Reader.Fail(s.At("initial_cluster"), fmt.Sprintf("%q is not NAME=URL", redact.Address(w)),
				"write a mapping of names to addresses")
			continue
		}
		add(s.At("initial_cluster"), name, address)
	}
	return out
}

func (e *EmbedEtcd) check(s *document.Section) {
	if e.DataDir == "" {
		s.Reader.Fail(s.At("data_dir"), "is missing", "name a directory for etcd's own files")
	}
	if len(e.PeerListen) == 0 && !s.Has("peer_listen") {
		s.Reader.Fail(s.At("peer_listen"), "is missing",
			"write the HOST:PORT on which the other etcd members reach this one")
	}
	named := slices.ContainsFunc(e.InitialCluster, func(m EtcdMember) bool { return m.Name == e.Name })
	switch {
	case len(e.InitialCluster) == 0 && len(e.PeerAdvertise) > 0 && !s.Has("initial_cluster"):
		e.InitialCluster = []EtcdMember{{e.Name, e.PeerAdvertise[0]}}
		s.Reader.Warn(s.Path, "initial_cluster is missing: this etcd has a single member, and is lost with this "+
			"machine",
			"list three members")
	case len(e.InitialCluster) > 0 && !named:
		s.Reader.Fail(s.At("initial_cluster"), fmt.Sprintf("does not contain this member, %q", e.Name),
			"add it, or set embedetcd.name")
	case len(e.InitialCluster) == 2 && e.InitialClusterState != "existing": // then it only supplies addresses
		s.Reader.Warn(s.At("initial_cluster"), "a cluster of two members stops when either one fails",
			"use three; the third may be a machine without PostgreSQL")
	}
	if e.Protocol == "https" && !e.FromSecret && (e.Cert == "" || e.Key == "") {
		s.Reader.Fail(s.Path, "https needs cert and key", "")
	}
	if e.Protocol == "https" && e.Cert != "" && e.CACert == "" {
		s.Reader.Warn(s.Path, "cacert is missing: anyone who can reach the ports may read, write and join",
			"specify the CA of the members' certificates")
	}
	heartbeat, election := cmp.Or(e.HeartbeatInterval, 100), cmp.Or(e.ElectionTime, 1000)
	if election < 10*heartbeat {
		s.Reader.Fail(
			s.At("election_timeout"),
			fmt.Sprintf("%d ms is less than ten heartbeats of %d ms", election, heartbeat),
			fmt.Sprintf("write %d or more", 10*heartbeat),
		)
	}
}

// withoutInitialState returns a copy of e without the keys whose change asks for no restart. A
// reload applies initial_cluster_state, and a member that has joined ignores initial_cluster.
func (e *EmbedEtcd) withoutInitialState() *EmbedEtcd {
	if e == nil {
		return nil
	}
	p := *e
	p.InitialClusterState = ""
	if _, err := os.Stat(filepath.Join(e.DataDir, "member", "wal")); err == nil {
		p.InitialCluster = nil
	}
	return &p
}
