package generate

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/osuser"
)

// The usual ports.
const (
	postgresPort   = 5432
	restPort       = 8008
	etcdPeerPort   = 2380
	etcdClientPort = 2379
)

// Options describe the first member of a cluster. All may be left out.
type Options struct {
	Scope   string
	Name    string
	Address string   // the host or IP address at which the other members reach this one
	Site    string   // where it runs, such as a region
	Members []string // NAME=ADDRESS of all members of an embedded etcd, between commas or line breaks
	Store   string   // the URL of an external store
	DataDir string   // of a new cluster
	NoTLS   bool     // the file gets no secret, as up to release 0.3.0
	Environ []string // its PATRONI_* variables become part of the file; the options above win
}

// member is one machine.
type member struct{ name, address string }

// startFile begins a file with the environment, the member's identity, its REST API and its store.
func startFile(o Options, defaultScope string) (*File, member, error) {
	f, err := fromEnvironment(o.Environ)
	if err != nil {
		return nil, member{}, err
	}
	members, err := parseMembers(o.Members)
	if err != nil {
		return nil, member{}, err
	}
	self := member{cmp.Or(o.Name, f.text("name")), o.Address}
	if at, err := config.ParseHostPort(f.text("restapi.connect_address"), restPort); err == nil && len(members) == 0 {
		self.address = cmp.Or(self.address, at.Host)
	}
	if self, err = f.identify(self, members); err != nil {
		return nil, member{}, err
	}
	scope := cmp.Or(o.Scope, f.text("scope"), defaultScope)
	f.set("scope", scope)
	f.set("name", self.name)
	if o.Site != "" {
		f.set("site", o.Site)
	}
	if !o.NoTLS {
		f.setDefault("tls.secret", newPassword())
	}
	f.setDefault("restapi.listen", hostPort(listenHost(self.address), restPort))
	listen, _ := config.ParseHostPort(f.text("restapi.listen"), restPort) // check reports a mistake
	f.setDefault("restapi.connect_address", hostPort(self.address, cmp.Or(listen.Port, restPort)))
	f.setDefault("restapi.authentication.username", "tanist")
	f.setDefault("restapi.authentication.password", newPassword())
	if o.Store != "" {
		return f, self, f.setExternalStore(o.Store)
	}
	hasStore := f.hasAny("etcd3", "etcd", "consul", "zookeeper", "exhibitor", "kubernetes")
	if !hasStore || len(members) > 0 { // check refuses two stores
		f.setEmbeddedEtcd(scope, self, members)
	}
	return f, self, nil
}

func fromEnvironment(environ []string) (*File, error) {
	f := newFile()
	f.set("scope", "") // these come first in the file
	f.set("name", "")
	// With one variable more, an environment without any is not an error.
	environ = append(slices.Clone(environ), "PATRONI_THREAD_POOL_SIZE=1")
	given, err := readFile(config.Options{Environ: environ})
	if err != nil {
		return nil, err
	}
	given.remove("thread_pool_size") // it has no effect
	for pair := range slices.Chunk(given.root.Content, 2) {
		put(f.root, pair[0].Value, pair[1])
	}
	return f, nil
}

// newPassword has 130 random bits, in letters and digits that need no quoting anywhere.
func newPassword() string { return rand.Text() }

func parseMembers(list []string) ([]member, error) {
	var members []member
	isSeparator := func(r rune) bool { return r == ',' || r == '\n' }
	for _, item := range strings.FieldsFunc(strings.Join(list, ","), isSeparator) {
		if strings.TrimSpace(item) == "" {
			continue
		}
		name, address, ok := strings.Cut(item, "=")
		if name = strings.TrimSpace(name); !ok || name == "" {
			return nil, fmt.Errorf("--members: %q is not NAME=ADDRESS; write node1=10.0.0.1,node2=10.0.0.2", item)
		}
		address, err := ParseAddress(address)
		if err != nil {
			return nil, fmt.Errorf("--members: %w", err)
		}
		for _, m := range members {
			if m.name == name || m.address == address {
				return nil, fmt.Errorf("--members: %s=%s and %s=%s must differ in name and in address",
					m.name, m.address, name, address)
			}
		}
		members = append(members, member{name, address})
	}
	if len(list) > 0 && len(members) == 0 {
		return nil, errors.New("--members is empty; write node1=10.0.0.1,node2=10.0.0.2")
	}
	return members, nil
}

var hostName = regexp.MustCompile(`^([\w-]+\.)*[\w-]*[A-Za-z][\w-]*\.?$`)

// ParseAddress reads an IP address or the name of a host.
func ParseAddress(text string) (string, error) {
	text = strings.TrimSpace(text)
	ip, err := netip.ParseAddr(strings.Trim(text, "[]"))
	switch {
	case err == nil && ip.Unmap().IsUnspecified():
		return "", fmt.Errorf("%s is a wildcard address; give the one that other machines connect to", text)
	case err == nil && (ip.IsMulticast() || ip.Unmap().String() == "255.255.255.255"):
		return "", fmt.Errorf("%s is not the address of a single machine", text)
	case err == nil:
		return ip.Unmap().String(), nil
	case !hostName.MatchString(text):
		return "", fmt.Errorf("%q is neither an IP address nor a host's name; give it without a port", text)
	}
	return text, nil
}

// identify completes the name and the address of the member whose file is generated.
func (f *File) identify(self member, members []member) (member, error) {
	var err error
	if self.address != "" {
		if self.address, err = ParseAddress(self.address); err != nil {
			return self, fmt.Errorf("--address: %w", err)
		}
	}
	if len(members) > 0 {
		return findSelf(self, members)
	}
	if self.name == "" {
		if self.name, err = os.Hostname(); err != nil {
			return self, fmt.Errorf("read the name of this machine: %w; give --name", err)
		}
	}
	if self.address == "" {
		all, err := localAddresses()
		if err != nil {
			return self, err
		}
		if self.address = all[0]; len(all) > 1 {
			f.notef("the file uses %s of this machine's addresses (%s); --address chooses another",
				all[0], strings.Join(all, ", "))
		}
	}
	return self, nil
}

// findSelf finds the member that has the given name and address. Without either, it is the one that
// has an address of this machine.
func findSelf(self member, members []member) (member, error) {
	matches := func(m member) bool {
		return cmp.Or(self.name, m.name) == m.name && cmp.Or(self.address, m.address) == m.address
	}
	if self == (member{}) {
		local, err := localAddresses()
		if err != nil {
			return self, err
		}
		matches = func(m member) bool { return slices.Contains(local, m.address) }
	}
	switch i := slices.IndexFunc(members, matches); {
	case i >= 0:
		return members[i], nil
	case self == member{}:
		return self, errors.New("--members has no address of this machine; say with --name which member it is")
	}
	return self, fmt.Errorf("--members does not contain this member, %s; add it, or correct --name or --address",
		strings.Trim(self.name+"="+self.address, "="))
}

// localAddresses lists the addresses at which other machines may reach this one, IPv4 first.
// Without a network, that is the loopback address.
func localAddresses() ([]string, error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return nil, fmt.Errorf("list the addresses of this machine: %w; give --address", err)
	}
	var v4, v6 []string
	for _, a := range all {
		switch network, ok := a.(*net.IPNet); {
		case !ok || !network.IP.IsGlobalUnicast():
		case network.IP.To4() != nil:
			v4 = append(v4, network.IP.String())
		default:
			v6 = append(v6, network.IP.String())
		}
	}
	if len(v4)+len(v6) == 0 {
		return []string{"127.0.0.1"}, nil
	}
	return append(v4, v6...), nil
}

const allAddresses = "0.0.0.0"

// listenHost is what a member with that address listens on. For a name that is every address: etcd
// binds no names, and Debian resolves a machine's own name to a loopback address.
func listenHost(address string) string {
	if net.ParseIP(address) == nil {
		return allAddresses
	}
	return address
}

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// folderOf is the default folder for a cluster's data: in the home of the user postgres, where
// Debian and Red Hat let that user write.
func folderOf(scope string) string {
	home := "/var/lib/postgresql"
	if u, err := osuser.Lookup("postgres"); err == nil && strings.HasPrefix(u.HomeDir, "/var/lib/") {
		home = u.HomeDir
	}
	return filepath.Join(home, strings.ReplaceAll(scope, "/", "-"))
}

const singleEtcdNote = "the DCS is a single etcd member on this machine; for high availability, add two more " +
	"machines with tanist join, or name an external DCS with --store"

func (f *File) setEmbeddedEtcd(scope string, self member, members []member) {
	f.setDefault("embedetcd.data_dir", folderOf(scope)+".etcd")
	if f.get("embedetcd.peer_listen") == nil {
		f.set("embedetcd.peer_listen", hostPort(listenHost(self.address), etcdPeerPort))
		f.advertiseEtcd(self.address, etcdPeerPort, etcdClientPort)
	}
	for _, m := range members {
		f.setIn("embedetcd.initial_cluster", m.name, hostPort(m.address, etcdPeerPort))
	}
	if f.get("embedetcd.initial_cluster") == nil {
		f.notef("%s", singleEtcdNote)
	}
	if !f.has("tls.secret") {
		f.notef("the embedded etcd has no TLS: let only the members reach its ports (docs/security.md)")
	}
}

// advertiseEtcd publishes the name of a host, which is not what etcd listens on.
func (f *File) advertiseEtcd(address string, peerPort, clientPort int) {
	if listenHost(address) != address {
		f.setDefault("embedetcd.peer_advertise", hostPort(address, peerPort))
		f.setDefault("embedetcd.client_advertise", hostPort(address, clientPort))
	}
}

// storePorts are the stores that --store accepts, with their usual ports.
var storePorts = map[string]int{"etcd3": etcdClientPort, "consul": 8500, "zookeeper": 2181}

// setExternalStore reads SCHEME://HOST[:PORT][,HOST[:PORT]...].
func (f *File) setExternalStore(url string) error {
	scheme, list, _ := strings.Cut(url, "://")
	if storePorts[scheme] == 0 || strings.Contains(list, "@") {
		return fmt.Errorf("--store: %q cannot be used; write etcd3://HOST,HOST,HOST, consul://HOST or "+
			"zookeeper://HOST,HOST,HOST, and give credentials in PATRONI_* variables", redact.Address(url))
	}
	var hosts []string
	for host := range strings.SplitSeq(strings.TrimSuffix(list, "/"), ",") {
		at, err := config.ParseHostPort(host, storePorts[scheme])
		if err != nil {
			return fmt.Errorf("--store: %w", err)
		}
		hosts = append(hosts, at.String())
	}
	switch {
	case scheme != "consul":
		f.set(scheme+".hosts", hosts)
	case len(hosts) > 1:
		return errors.New("--store: consul takes one address, that of this machine's Consul agent")
	default:
		f.set("consul.host", hosts[0])
	}
	return nil
}
