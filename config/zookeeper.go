package config

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/log/redact"
)

// ZooKeeper is the section zookeeper, or exhibitor, which names Exhibitor's hosts instead of
// ZooKeeper's.
type ZooKeeper struct {
	Hosts             []HostPort // empty if Exhibitor lists the servers
	Exhibitor         *Exhibitor // nil if Hosts is used
	UseSSL            bool
	Verify            bool   // verify the servers' certificates, with use_ssl
	CACert, Cert, Key string // PEM files, used with use_ssl
	KeyPassword       Secret
	ACLs              []ZooKeeperACL  // of each node that is created; empty: everybody may do everything
	Auth              []ZooKeeperAuth // sent to each server
	Tick              time.Duration   // ZooKeeper's tickTime, for servers that do not report it; 0 if unset
}

// Exhibitor is the service that lists the servers.
type Exhibitor struct {
	Hosts        []string
	Port         int
	PollInterval time.Duration
}

// ZooKeeperACL is one entry of an access list.
type ZooKeeperACL struct {
	Scheme, ID string
	Perms      []string // of aclPerms
}

// ZooKeeperAuth is a credential.
type ZooKeeperAuth struct {
	Scheme     string
	Credential Secret
}

var (
	aclPerms   = []string{"READ", "WRITE", "CREATE", "DELETE", "ADMIN", "ALL"}
	aclSchemes = []string{"digest", "x509", "ip", "world", "auth", "sasl"}
)

func readZooKeeper(s *document.Section, namespace string) *ZooKeeper {
	if !s.Present() {
		return nil
	}
	if s.Has("exhibitor") { // the layout of Patroni 1, which ignores the other keys
		return readExhibitor(s.Sub("exhibitor"))
	}
	z := readZooKeeperAccess(s)
	for _, h := range withoutChroot(s, namespace) {
		hp, err := ParseHostPort(h, 2181)
		if err != nil {
			s.Reader.Fail(s.At("hosts"), err.Error(), "write HOST:PORT")
			continue
		}
		z.Hosts = append(z.Hosts, hp)
	}
	if !s.Has("hosts") {
		s.Reader.Fail(s.Path, "no server is specified", "write hosts, a list of HOST:PORT")
	}
	s.Done()
	return z
}

// withoutChroot reads hosts, and reports a chroot as an error. Patroni joins the hosts with commas,
// and takes all from the first slash on as the chroot.
func withoutChroot(s *document.Section, namespace string) []string {
	hosts := s.Words("hosts")
	joined := strings.Join(hosts, ",")
	servers, chroot, hasPath := strings.Cut(joined, "/")
	if !hasPath || strings.Contains(joined, "://") || strings.Contains(joined, "@") { // those are URLs
		return hosts
	}
	s.Reader.Fail(s.At("hosts"), "has the chroot /"+chroot+", which is not supported",
		"remove it from hosts, and write the top-level key namespace: "+path.Join("/", chroot, namespace)+
			", which names the same nodes")
	return strings.FieldsFunc(servers, func(r rune) bool { return r == ',' })
}

// readExhibitor reads the section exhibitor, which may hold all of zookeeper's settings beside its
// own.
func readExhibitor(s *document.Section) *ZooKeeper {
	if !s.Present() {
		return nil
	}
	z := readZooKeeperAccess(s)
	z.Exhibitor = &Exhibitor{
		Hosts:        s.Words("hosts"),
		Port:         int(s.Integer("port", 8181, 1, 65535, "")),
		PollInterval: time.Duration(s.Integer("poll_interval", 300, 1, 86400, "s")) * time.Second,
	}
	if !s.Has("hosts") {
		s.Reader.Fail(s.Path, "no Exhibitor host is specified", "write hosts, a list of names")
	}
	for _, h := range z.Exhibitor.Hosts {
		if hp, err := ParseHostPort(h, z.Exhibitor.Port); err != nil || hp.Port != z.Exhibitor.Port {
			s.Reader.Fail(s.At("hosts"), "must be names without a port, and one is "+redact.Address(h),
				"write the port as port")
		}
	}
	s.Done()
	return z
}

// readZooKeeperAccess reads what both sections share.
func readZooKeeperAccess(s *document.Section) *ZooKeeper {
	z := &ZooKeeper{
		UseSSL:      s.Boolean("use_ssl", false),
		Verify:      s.Boolean("verify", true),
		CACert:      s.Text("cacert", ""),
		Cert:        s.Text("cert", ""),
		Key:         s.Text("key", ""),
		KeyPassword: readSecret(s, "key_password"),
		Tick:        time.Duration(s.Integer("tick_time", 0, 1, 60000, "ms")) * time.Millisecond,
	}
	acls := s.Sub("set_acls")
	for _, principal := range document.SortedKeys(acls.Values) {
		z.readACL(acls, principal)
	}
	auth := s.Sub("auth_data")
	for _, scheme := range document.SortedKeys(auth.Values) {
		z.Auth = append(z.Auth, ZooKeeperAuth{Scheme: scheme, Credential: readSecret(auth, scheme)})
	}
	if !z.UseSSL && (z.CACert != "" || z.Cert != "") {
		s.Reader.Ignore(s.Path, "certificates are given, and use_ssl is off: they are not used", "write use_ssl: true")
	}
	if z.Cert == "" && z.Key != "" {
		s.Reader.Fail(s.At("key"), "a key without cert", "name the client certificate, too")
	}
	return z
}

// readACL reads the permissions of one principal. As in Patroni, a principal is the name of a
// client certificate (x509), unless it begins with a known scheme and a colon.
func (z *ZooKeeper) readACL(s *document.Section, principal string) {
	a := ZooKeeperACL{Scheme: "x509", ID: principal}
	if scheme, id, ok := strings.Cut(principal, ":"); ok && slices.Contains(aclSchemes, scheme) {
		a.Scheme, a.ID = scheme, id
	}
	for _, p := range s.Words(principal) {
		p = strings.ToUpper(p)
		if !slices.Contains(aclPerms, p) {
			s.Reader.Fail(s.At(principal), "is not a ZooKeeper permission: "+p, "use "+strings.Join(aclPerms, ", "))
			continue
		}
		a.Perms = append(a.Perms, p)
	}
	z.ACLs = append(z.ACLs, a)
}
