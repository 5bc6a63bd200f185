package config

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/config/secretfile"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

// TLS is the section tls, which Patroni does not have. From its secret each member derives the same
// certificate authority, and issues its own certificate. That serves the embedded etcd, the REST
// API and PostgreSQL, except where the file names a certificate of its own.
//
//	tls:
//	  secret: ...           # random, and the same on all members
//	  previous_secret: ...  # while the secret is rotated
//	  allow_plain: true     # while a running cluster is converted
//	  extra_names: [db.example.com, 10.0.0.100]  # of a proxy or a virtual IP
//
// Load puts the names of the issued files into the sections embedetcd, restapi and ctl.
type TLS struct {
	Secret, PreviousSecret Secret
	AllowPlain             bool
	// ExtraNames are further host names and IP addresses for the member's certificate, separated by
	// spaces. It is not a slice, so that TLS stays comparable.
	ExtraNames string
	// CAFile is where an agent writes the authority's certificate at its start, and MemberFile its
	// own certificate and key. Both are empty without a secret.
	CAFile, MemberFile string
	// PostgreSQL says that the server and the agent's roles use these files.
	PostgreSQL bool
}

// Issues reports whether file is one of those that the agent writes.
func (t TLS) Issues(file string) bool {
	return file != "" && (file == t.CAFile || file == t.MemberFile)
}

// MoveTLSFiles names the files that the agent writes in dir, in place of the parent of the data
// directory. Load does not check whether that is writable.
func (c *Config) MoveTLSFiles(dir string) {
	before := c.TLS
	names := []*string{
		&c.TLS.CAFile, &c.TLS.MemberFile, &c.RestAPI.CAFile, &c.RestAPI.CertFile, &c.Ctl.CACert, &c.Ctl.CertFile,
	}
	if e := c.EmbedEtcd; e != nil {
		names = append(names, &e.CACert, &e.Cert, &e.Key)
	}
	for _, name := range names {
		if before.Issues(*name) {
			*name = filepath.Join(dir, filepath.Base(filepath.Dir(*name)), filepath.Base(*name))
		}
	}
}

func (c *Config) readTLS(s *document.Section) {
	t := TLS{
		Secret:         readSecret(s, "secret"),
		PreviousSecret: readSecret(s, "previous_secret"),
		AllowPlain:     s.Boolean("allow_plain", false),
		ExtraNames:     strings.Join(s.HostNames("extra_names"), " "),
	}
	for _, k := range []struct {
		key   string
		value Secret
	}{{"secret", t.Secret}, {"previous_secret", t.PreviousSecret}} {
		// An empty value, as from a template with an unset variable, must not open the cluster.
		isWritten := isWritten(s, k.key) || isWritten(s, k.key+secretfile.Suffix)
		if (k.value != "" || isWritten && k.key == "secret") && len(k.value) < authority.MinSecretLength {
			s.Reader.Fail(s.At(k.key), fmt.Sprintf("must have at least %d characters", authority.MinSecretLength),
				"use random ones, such as the output of: head -c 24 /dev/urandom | base64")
		}
	}
	// Only an agent can tell whether the secret is new, and refuse it.
	if why := authority.Weakness(string(t.Secret)); why != "" {
		s.Reader.Warn(s.At("secret"), "is "+why+", so anybody could derive the cluster's certificates",
			"it is refused for a new cluster or as a new secret; use the output of: head -c 24 /dev/urandom | base64")
	}
	if t.PreviousSecret != "" && (t.Secret == "" || t.Secret == t.PreviousSecret) {
		s.Reader.Fail(s.At("previous_secret"), "needs another value in secret", "write the new secret there")
	}
	c.TLS = t
	s.Done()
}

// applyTLS makes the sections that have no certificate use the one from the secret.
func (c *Config) applyTLS(isWitness bool) {
	t, e := &c.TLS, c.EmbedEtcd
	if t.Secret == "" {
		return
	}
	// A server must be able to start without the disk of etcd.
	dir := filepath.Clean(c.PostgreSQL.DataDir) + ".tls"
	if isWitness && e != nil {
		dir = filepath.Join(e.DataDir, "tls")
	}
	t.CAFile, t.MemberFile = filepath.Join(dir, "ca.crt"), filepath.Join(dir, "member.pem")
	if e != nil && e.FromSecret {
		e.CACert, e.Cert, e.Key = t.CAFile, t.MemberFile, t.MemberFile
	}
	if c.RestAPI.CertFile == "" {
		c.applyTLSToREST()
	}
	t.PostgreSQL = !c.isSet(keyPath("postgresql.parameters.ssl")) &&
		!c.isSet(keyPath("postgresql.parameters.ssl_cert_file"))
}

func (c *Config) applyTLSToREST() {
	t, api := c.TLS, &c.RestAPI
	api.CAFile, api.CertFile, api.KeyFile, api.KeyFilePassword = t.CAFile, t.MemberFile, "", ""
	if api.Username == "" && api.VerifyClient == "none" && !t.AllowPlain {
		api.VerifyClient = "optional" // otherwise anybody could send commands
	}
	c.Ctl.CACert, c.Ctl.CertFile, c.Ctl.KeyFile, c.Ctl.KeyFilePassword = t.CAFile, t.MemberFile, "", ""
}

// checkClosed refuses what would leave the embedded etcd open in a file with a secret.
func (e *EmbedEtcd) checkClosed(s *document.Section) {
	isPlain := func(u string) bool { return strings.HasPrefix(u, "http://") }
	urls := slices.Concat(e.ClientListen, e.PeerListen, e.ClientAdvertise, e.PeerAdvertise, e.Hosts)
	for _, m := range e.InitialCluster {
		urls = append(urls, m.URL)
	}
	if slices.ContainsFunc(urls, isPlain) {
		s.Reader.Fail(s.Path, "uses http, although tls.secret is set",
			"remove protocol, and write the addresses as HOST:PORT")
	}
}
