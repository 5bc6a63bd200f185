package generate

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/files"
)

// Further describes a further member of a cluster.
type Further struct {
	From    string // the file or folder of another member
	Name    string
	Address string // may be left out if the embedded etcd of that file lists the member
	Site    string // is never taken from the other member
	Witness bool   // it runs no PostgreSQL
}

// Derive returns the file of a further member: that of another one, with the same secrets and
// ports, and with the new name and address. It reads no variables, which belong to this machine.
func Derive(o Further) (*File, error) {
	first, f, err := readOther(o.From)
	if err != nil {
		return nil, err
	}
	return f.derive(first, o)
}

// derive turns f, which is the file of first, into that of a further member.
func (f *File) derive(first *config.Config, o Further) (_ *File, err error) {
	if o.Witness && first.EmbedEtcd == nil {
		return nil, fmt.Errorf("%s has no section embedetcd; an external DCS needs no witness", o.From)
	}
	m := move{from: first.RestAPI.ConnectAddress.Host}
	if m.to, err = addressOf(o, first); err != nil {
		return nil, err
	}
	f.set("name", o.Name)
	f.remove("postgresql.name")
	if first.EmbedEtcd != nil {
		f.moveEtcd(first.EmbedEtcd, o.Name, m)
	}
	if o.Witness {
		f.keepOnly("scope", "name", "tls", "embedetcd", "log")
		f.set("witness", true)
		f.noteCertificates()
		return f, f.check(config.LoadWitness)
	}
	f.moveAddresses(first, m)
	if o.Site != "" {
		f.set("site", o.Site)
	} else if first.Site != "" {
		f.remove("site")
		f.notef("%s is in the site %s, and %s has no site; give it with --site", first.Name, first.Site, o.Name)
	}
	if f.get("tags") != nil {
		f.remove("tags")
		f.notef("the tags of %s are left out, as they describe that member", first.Name)
	}
	// The first member may bring its data, and an empty store does not prove that there are none.
	f.set("bootstrap.create_cluster", false)
	f.noteCertificates()
	return f, f.check(config.LoadAgent)
}

// readOther reads the configuration of another member, checked and as it is written.
func readOther(path string) (*config.Config, *File, error) {
	source := config.Options{Path: path}
	if info, err := os.Stat(path); err == nil && !info.IsDir() && !info.Mode().IsRegular() {
		text, err := files.ReadFile(path, files.Text) // a pipe can be read only once
		if err != nil {
			return nil, nil, fmt.Errorf("--from: %w", err)
		}
		if len(text) == 0 {
			return nil, nil, fmt.Errorf("--from: %s is empty; did the command before the pipe fail?", path)
		}
		source = inline(text)
	}
	return readSource(source, path)
}

// readSource is readOther for any source. path names it in errors.
func readSource(source config.Options, path string) (*config.Config, *File, error) {
	other, _, err := config.LoadAgent(source, config.Checks{})
	if _, err = splitSecretFiles(err); err != nil {
		if source.Path == "" {
			renameSource(err, path)
		}
		return nil, nil, err
	}
	f, err := readFile(source)
	return other, f, err
}

// addressOf returns the address of the further member, and refuses one that cannot be told from
// another member.
func addressOf(o Further, first *config.Config) (string, error) {
	if o.Name == first.Name || first.EmbedEtcd != nil && o.Name == first.EmbedEtcd.Name {
		return "", fmt.Errorf("%s is the file of %s; give --name the name of the new member", o.From, o.Name)
	}
	known := []member{{first.Name, first.RestAPI.ConnectAddress.Host}}
	if first.EmbedEtcd != nil {
		for _, m := range first.EmbedEtcd.InitialCluster {
			known = append(known, member{m.Name, EtcdAddress(m.URL).Host})
		}
	}
	i := slices.IndexFunc(known, func(m member) bool { return m.name == o.Name })
	if o.Address == "" {
		if i < 0 {
			return "", errors.New("the address of " + o.Name + " is not known; give it with --address")
		}
		return known[i].address, nil
	}
	address, err := ParseAddress(o.Address)
	if err != nil {
		return "", fmt.Errorf("--address: %w", err)
	}
	for _, m := range known {
		if (m.name == o.Name) != (m.address == address) {
			return "", fmt.Errorf("%s has %s at %s; correct --name or --address, or, if %[2]s was removed, add the "+
				"new member with tanist join", o.From, m.name, m.address)
		}
	}
	return address, nil
}

// EtcdAddress takes the address out of a URL that config has checked.
func EtcdAddress(text string) config.HostPort {
	_, address, _ := strings.Cut(text, "://")
	at, _ := config.ParseHostPort(address, 0)
	return at
}

// move turns the addresses of one machine into those of another.
type move struct{ from, to string }

// listenHosts keeps the hosts that mean the same on every machine, and replaces the others.
func (m move) listenHosts(hosts ...string) []string {
	var moved []string
	for _, host := range hosts {
		at := config.HostPort{Host: host}
		if !at.Wildcard() && (!at.Loopback() || host == m.from) {
			host = listenHost(m.to)
		}
		if !slices.Contains(moved, host) {
			moved = append(moved, host)
		}
	}
	return withoutCovered(moved)
}

// withoutCovered leaves out the IPv4 hosts beside 0.0.0.0: a server cannot bind both.
func withoutCovered(hosts []string) []string {
	if !slices.Contains(hosts, allAddresses) {
		return hosts
	}
	return slices.DeleteFunc(hosts, func(h string) bool { return h != allAddresses && !strings.Contains(h, ":") })
}

// listenText is the value of postgresql.listen.
func listenText(hosts []string, port int) string {
	last := len(hosts) - 1
	return strings.Join(append(slices.Clone(hosts[:last]), hostPort(hosts[last], port)), ",")
}

func (f *File) moveAddresses(first *config.Config, m move) {
	rest, pg := first.RestAPI, first.PostgreSQL
	f.set("restapi.listen", hostPort(m.listenHosts(rest.Listen.Host)[0], rest.Listen.Port))
	f.set("restapi.connect_address", hostPort(m.to, rest.ConnectAddress.Port))
	f.set("postgresql.listen", listenText(m.listenHosts(pg.ListenHosts...), pg.ListenPort))
	f.set("postgresql.connect_address", hostPort(m.to, pg.ConnectAddress.Port))
	if pg.ConnectAddress.Host != m.from {
		f.notef("%s has different addresses for its REST API and for PostgreSQL; this file has %s for both",
			first.Name, m.to)
	}
	if pg.ProxyAddress.Host == m.from {
		f.set("postgresql.proxy_address", hostPort(m.to, pg.ProxyAddress.Port))
	}
	if c := first.Consul; c != nil && c.Host.Host == m.from && !c.Host.Loopback() {
		f.notef("the section consul still names the Consul agent on %s; use that of the new machine", first.Name)
	}
	if len(rest.Allowlist) > 0 && !rest.AllowlistIncludeMembers {
		f.notef("restapi.allowlist must include %s on all members", m.to)
	}
}

const joinsRunningEtcd = " joins an etcd that already runs"

func (f *File) moveEtcd(e *config.EmbedEtcd, name string, m move) {
	f.remove("embedetcd.name")
	listen := func(host string) string { return m.listenHosts(host)[0] }
	advertise := func(string) string { return m.to }
	f.moveURLs("peer_listen", e.PeerListen, listen)
	f.moveURLs("client_listen", e.ClientListen, listen)
	f.moveURLs("peer_advertise", e.PeerAdvertise, advertise)
	f.moveURLs("client_advertise", e.ClientAdvertise, advertise)
	peerPort := EtcdAddress(e.PeerAdvertise[0]).Port
	f.advertiseEtcd(m.to, peerPort, EtcdAddress(e.ClientAdvertise[0]).Port)
	for _, listed := range e.InitialCluster {
		if listed.Name != name {
			continue
		}
		if port := EtcdAddress(listed.URL).Port; port != peerPort {
			f.notef("initial_cluster has %s at port %d, not %d: correct the ports in embedetcd", name, port, peerPort)
		}
		return
	}
	f.remove("embedetcd.initial_cluster") // it may be a list
	for _, listed := range e.InitialCluster {
		f.setIn("embedetcd.initial_cluster", listed.Name, strings.TrimPrefix(listed.URL, e.Protocol+"://"))
	}
	f.setIn("embedetcd.initial_cluster", name, hostPort(m.to, peerPort))
	f.set("embedetcd.initial_cluster_state", "existing")
	f.notef("%s"+joinsRunningEtcd, name)
}

// moveURLs replaces the hosts in a key of embedetcd, if the file has that key.
func (f *File) moveURLs(key string, urls []string, moveHost func(string) string) {
	key = "embedetcd." + key
	if f.get(key) == nil {
		return
	}
	protocol := strings.ToLower(cmp.Or(f.text("embedetcd.protocol"), "http"))
	if f.has("tls.secret") {
		protocol = "https"
	}
	var moved []string
	for _, text := range urls {
		scheme, _, _ := strings.Cut(text, "://")
		at := EtcdAddress(text)
		u := url.URL{Scheme: scheme, Host: hostPort(moveHost(at.Host), at.Port)}
		if text = strings.TrimPrefix(u.String(), protocol+"://"); !slices.Contains(moved, text) {
			moved = append(moved, text)
		}
	}
	f.set(key, strings.Join(moved, ","))
}

func (f *File) keepOnly(keys ...string) {
	var kept []*yaml.Node
	for pair := range slices.Chunk(f.root.Content, 2) {
		if slices.Contains(keys, pair[0].Value) {
			kept = append(kept, pair...)
		}
	}
	f.root.Content = kept
}

func (f *File) noteCertificates() {
	for _, key := range []string{"restapi.certfile", "embedetcd.cert", "postgresql.parameters.ssl_cert_file"} {
		if path := f.text(key); path != "" {
			f.notef("the new machine needs a certificate of its own in %s (%s)", path, key)
		}
	}
}
