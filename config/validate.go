package config

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/internal/pg/binaries"
)

// Checks selects what Validate checks in addition to the file itself.
type Checks struct {
	Programs bool // the programs of bin_dir, or of PATH, exist
	Files    bool // certificates and keys can be read
	Ports    bool // nobody listens on the ports yet; not for an agent that takes over a running server
	Logins   bool // TLS and GSSAPI options with which a role cannot connect are errors; with Files alone, warnings
	Slots    bool // permanent slots that use up max_replication_slots are an error, not a warning
}

// requiredPrograms are the PostgreSQL programs that an agent runs.
var requiredPrograms = []string{"postgres", "initdb", "pg_controldata", "pg_basebackup", "pg_rewind"}

// reservedMemberName is Patroni's placeholder for a missing synchronous standby.
const reservedMemberName = "__patroni_strict_sync_replica_placeholder__"

// Validate reports what an agent lacks. The error joins everything that keeps it from running.
func (c *Config) Validate(checks Checks) ([]Warning, error) {
	r := &document.Reader{Tree: c.sourceTree()}
	if c.Witness {
		r.Fail(keyPath("witness"), "is true, and a witness runs no PostgreSQL", "remove it, or run tanist witness")
		return nil, document.JoinProblems(r.Problems)
	}
	c.checkRequired(r)
	c.checkAddresses(r)
	c.checkDirectories(r)
	c.checkSlots(r, checks.Slots)
	if checks.Programs {
		c.checkPrograms(r)
	}
	if checks.Files {
		c.checkFiles(r)
	}
	if checks.Files || checks.Logins {
		c.checkLogins(r, checks.Logins)
	}
	if checks.Ports {
		c.checkPorts(r)
	}
	return sortWarnings(r.Warnings), document.JoinProblems(r.Problems)
}

// ValidateWitness reports what a witness lacks: it runs a member of the store and no PostgreSQL, so
// it needs no more than scope and embedetcd. Other sections are allowed and ignored: a file may be
// shared with the agents.
func (c *Config) ValidateWitness(checks Checks) ([]Warning, error) {
	of := &Config{
		Scope:      c.Scope,
		Name:       c.Name,
		TLS:        c.TLS,
		EmbedEtcd:  c.EmbedEtcd,
		PostgreSQL: PostgreSQL{DataDir: c.PostgreSQL.DataDir},
		tree:       c.tree,
	}
	r := &document.Reader{Tree: c.sourceTree()}
	if c.Scope == "" {
		r.Fail(keyPath("scope"), "is missing", "name the cluster, the same on all members")
	}
	if c.EmbedEtcd == nil && !c.isSet(keyPath("embedetcd")) {
		r.Fail(nil, "embedetcd is missing: a witness is a member of an embedded etcd",
			"write the section as on the other machines")
	}
	if e := c.EmbedEtcd; e != nil && e.Name == "" {
		r.Fail(keyPath("name"), "is missing", "name this member; each member needs a unique name")
	}
	of.checkNames(r)
	of.checkDataDirsSeparate(r)
	if checks.Files {
		of.checkFiles(r)
	}
	if checks.Ports {
		of.checkPorts(r)
	}
	return sortWarnings(r.Warnings), document.JoinProblems(r.Problems)
}

func keyPath(dotted string) []string { return strings.Split(dotted, ".") }

// isSet reports whether the sources have a value at p. It keeps a value that Load has refused from
// being reported as missing, too.
func (c *Config) isSet(p []string) bool { return c.rawValue(p) != nil }

// rawValue returns the value that the sources have at p, or nil.
func (c *Config) rawValue(p []string) any {
	var v any = c.sourceTree().Values
	for _, k := range p {
		m, _ := v.(map[string]any)
		v = m[k]
	}
	return v
}

// sourceTree returns the merged sources of c. They are empty if a program has built c itself.
func (c *Config) sourceTree() *document.Tree {
	if c.tree == nil {
		return document.NewTree("")
	}
	return c.tree
}

func (c *Config) checkRequired(r *document.Reader) {
	for _, need := range []struct{ key, hint string }{
		{"scope", "name the cluster, the same on all members"},
		{"name", "name this member; each member needs a unique name"},
		{"restapi.listen", "write HOST:PORT, for example 0.0.0.0:8008"},
		{"postgresql.listen", "write HOST:PORT, for example 0.0.0.0:5432"},
		{"postgresql.data_dir", "name the data directory of PostgreSQL"},
		{
			"postgresql.authentication.superuser.username",
			"name the superuser role that the agent connects as, usually postgres",
		},
		{"postgresql.authentication.replication.username", "name the role that standbys use for replication"},
	} {
		if c.isSet(keyPath(need.key)) || need.key == "name" && c.Name != "" || c.PostgreSQL.hasLegacyRole(need.key) {
			continue
		}
		r.Fail(keyPath(need.key), "is missing", need.hint)
	}
	if c.Name == reservedMemberName {
		r.Fail(keyPath("name"), "this name is reserved", "choose another")
	}
	c.checkNames(r)
	c.checkKubernetesNames(r)
	if !c.hasStoreSection() {
		r.Fail(nil, "no DCS is configured",
			"write an etcd3 section with hosts, or embedetcd for an etcd inside the agent")
	}
}

// hasLegacyRole reports whether the role that key refers to is given in the layout of Patroni 1.
func (p PostgreSQL) hasLegacyRole(key string) bool {
	return strings.HasSuffix(key, "superuser.username") && p.Authentication.Superuser.Username != "" ||
		strings.HasSuffix(key, "replication.username") && p.Authentication.Replication.Username != ""
}

// hasStoreSection reports whether there is a section of a store, usable or not.
func (c *Config) hasStoreSection() bool {
	for name := range refusedStores {
		if c.isSet([]string{name}) {
			return true
		}
	}
	for _, store := range storeReaders {
		if c.isSet([]string{store.section}) {
			return true
		}
	}
	return false
}

func (c *Config) checkAddresses(r *document.Reader) {
	for _, a := range []struct {
		key  string
		addr HostPort
		from bool // the listen address, which supplies the default, is set
	}{
		{"restapi.connect_address", c.RestAPI.ConnectAddress, c.RestAPI.Listen != (HostPort{})},
		{"postgresql.connect_address", c.PostgreSQL.ConnectAddress, len(c.PostgreSQL.ListenHosts) > 0},
	} {
		p := keyPath(a.key)
		switch {
		case a.addr == (HostPort{}):
			if a.from && !c.isSet(p) {
				r.Fail(p, "is missing, and listen stands for all addresses",
					"write the HOST:PORT that other machines connect to")
			}
		case a.addr.Wildcard():
			r.Fail(p, a.addr.Host+" stands for all addresses", "write the HOST:PORT that other machines connect to")
		case a.addr.Loopback():
			r.Warn(p, a.addr.String()+" reaches this machine only",
				"that is fine for testing, but members on other machines need an address that they can reach")
		}
	}
	verifiesClients := c.RestAPI.VerifyClient == "required" || c.RestAPI.VerifyClient == "optional"
	if verifiesClients && (c.RestAPI.CertFile == "" || c.RestAPI.CAFile == "") {
		r.Fail(keyPath("restapi.verify_client"), "needs certfile and cafile", "without them no client can be verified")
	}
	// The secret's certificate comes with verify_client. Another one would leave no check at all.
	if c.TLS.Secret != "" && !c.TLS.AllowPlain && !verifiesClients && c.RestAPI.Username == "" {
		r.Fail(keyPath("restapi.certfile"), "allows commands without credentials, although tls.secret is set",
			"add restapi.authentication, or verify_client with cafile and ctl.certfile")
	}
}

func (c *Config) checkDirectories(r *document.Reader) {
	pg := c.PostgreSQL
	c.checkDataDirsSeparate(r)
	if info, err := os.Stat(pg.PgPass); pg.PgPass != "" && err == nil && info.IsDir() {
		r.Fail(keyPath("postgresql.pgpass"), pg.PgPass+" is a directory", "name a file")
	}
}

// checkDataDirsSeparate refuses data directories of etcd and PostgreSQL that contain each other,
// even through symbolic links.
func (c *Config) checkDataDirsSeparate(r *document.Reader) {
	e, pg := c.EmbedEtcd, files.Resolve(c.PostgreSQL.DataDir)
	if e == nil || e.DataDir == "" {
		return
	}
	switch etcd := files.Resolve(e.DataDir); {
	case pg == "":
	case files.IsInside(pg, etcd):
		r.Fail(keyPath("embedetcd.data_dir"), "is inside PostgreSQL's data directory",
			"a clone of PostgreSQL would delete it: choose a directory outside it")
	case files.IsInside(etcd, pg):
		r.Fail(
			keyPath("postgresql.data_dir"),
			"is inside etcd's data directory",
			"emptying that directory to replace a member would delete the database: choose a directory outside it",
		)
	}
}

func (c *Config) checkPrograms(r *document.Reader) {
	var missing []string
	for _, name := range requiredPrograms {
		if _, err := exec.LookPath(c.PostgreSQL.Program(name)); err != nil {
			missing = append(missing, c.PostgreSQL.Program(name))
		}
	}
	if len(missing) == 0 {
		c.warnOfOtherBinaries(r)
		return
	}
	if c.PostgreSQL.BinDir == "" {
		r.Fail(
			keyPath("postgresql.bin_dir"),
			"is missing, and neither PATH nor the system's usual directories have "+strings.Join(missing, ", "),
			"name the directory of the PostgreSQL binaries, for example /usr/lib/postgresql/17/bin",
		)
		return
	}
	r.Fail(keyPath("postgresql.bin_dir"), "has no "+strings.Join(missing, ", "),
		"install the PostgreSQL server, or name the directory of its binaries")
}

// warnOfOtherBinaries reports a bin_dir that is mistyped, or was uninstalled after a major upgrade.
func (c *Config) warnOfOtherBinaries(r *document.Reader) {
	pg := c.PostgreSQL
	if pg.BinDir == "" || binaries.OfData(pg.DataDir) != 0 {
		return
	}
	if other := pg.ProgramFolder(); other != pg.BinDir {
		r.Warn(keyPath("postgresql.bin_dir"), "has no PostgreSQL, so this member can be cloned, but cannot run initdb",
			"install that version, or write "+other)
	}
}

func (c *Config) checkFiles(r *document.Reader) {
	files := map[string]string{
		"restapi.certfile": c.RestAPI.CertFile,
		"restapi.keyfile":  c.RestAPI.KeyFile,
		"restapi.cafile":   c.RestAPI.CAFile,
		"ctl.certfile":     c.Ctl.CertFile,
		"ctl.keyfile":      c.Ctl.KeyFile,
		"ctl.cacert":       c.Ctl.CACert,
	}
	if c.Ctl.CACert == c.RestAPI.CAFile {
		delete(files, "ctl.cacert")
	}
	if e := c.Etcd3; e != nil && (e.Protocol == "https" || e.SRV != "") {
		files[e.Section+".cacert"], files[e.Section+".cert"], files[e.Section+".key"] = e.CACert, e.Cert, e.Key
	}
	if e := c.Consul; e != nil && e.Scheme == "https" {
		files["consul.cacert"], files["consul.cert"], files["consul.key"] = e.CACert, e.Cert, e.Key
	}
	if e := c.EmbedEtcd; e != nil {
		files["embedetcd.cacert"], files["embedetcd.cert"], files["embedetcd.key"] = e.CACert, e.Cert, e.Key
	}
	if k := c.Kubernetes; k != nil && k.Service != "" {
		files["kubernetes.cacert"] = k.CACert
	}
	for _, key := range document.SortedKeys(files) {
		name := files[key]
		if name == "" || c.TLS.Issues(name) {
			continue
		}
		f, err := os.Open(name)
		if err != nil {
			r.Fail(keyPath(key), fmt.Sprintf("%s cannot be read: %s", name, osErrorText(err)),
				"check the path and its owner")
			continue
		}
		f.Close()
	}
}

func (c *Config) checkPorts(r *document.Reader) {
	check := func(key, host string, port int) {
		if port == 0 {
			return
		}
		if host == "*" {
			host = ""
		}
		l, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
		if err != nil {
			hint := "stop what listens there, or choose another port"
			if errors.Is(err, syscall.EADDRNOTAVAIL) {
				hint = host + " is not an address of this host"
			}
			r.Fail(keyPath(key), fmt.Sprintf("port %d cannot be used: %s", port, osErrorText(err)), hint)
			return
		}
		l.Close()
	}
	if e := c.EmbedEtcd; e != nil {
		for key, urls := range map[string][]string{
			"embedetcd.client_listen": e.ClientListen,
			"embedetcd.peer_listen":   e.PeerListen,
		} {
			for _, u := range urls {
				if hp, err := ParseHostPort(u[strings.Index(u, "://")+3:], 0); err == nil {
					check(key, hp.Host, hp.Port)
				}
			}
		}
	}
	check("restapi.listen", c.RestAPI.Listen.Host, c.RestAPI.Listen.Port)
	for _, h := range c.PostgreSQL.ListenHosts {
		check("postgresql.listen", h, c.PostgreSQL.ListenPort)
	}
}
