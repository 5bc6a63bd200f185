//go:build linux

package setups

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// accessTraits say who may connect, and how.
func accessTraits() []Trait {
	return []Trait{
		{
			Name: "tls", About: "TLS with client certificates: PostgreSQL, the REST API and etcd",
			choice: "kind of TLS", apply: func(s *setup) { withTLS(s, applyAddressCertificate) },
		},
		{
			Name: "tls-common-name", About: "the same, and servers are verified by a Common Name only",
			choice: "kind of TLS", apply: func(s *setup) { withTLS(s, applyCommonNameCertificate) },
		},
		{
			Name: "secret", About: "the same from tls.secret, which leaves an external store as it is",
			choice: "kind of TLS", apply: applySecret,
			excludes: originsBefore("0.4.0"),
		},
		{
			Name: "password-files", About: "the passwords of the superuser and of replication come from files",
			apply:    applyPasswordFiles,
			excludes: originsBefore("0.5.0"),
		},
		{
			Name: "hba-bootstrap", About: "access rules from bootstrap.pg_hba, as without such a trait",
			choice: "source of pg_hba.conf", apply: func(*setup) {},
		},
		{
			Name: "hba-settings", About: "access rules from the cluster's settings",
			choice: "source of pg_hba.conf", apply: applyRulesFromSettings,
		},
		{
			Name: "hba-includes", About: "access rules that include files of each host",
			choice: "source of pg_hba.conf", apply: applyIncludedRules,
		},
	}
}

func applyRulesFromSettings(s *setup) {
	s.set("postgresql.pg_hba", s.hbaRules)
	s.eachHost(func(m *member) error {
		m.set("bootstrap.pg_hba", nil)
		return nil
	})
}

// applyIncludedRules uses include from PostgreSQL 16 on, and before that a file with the names of
// users.
func applyIncludedRules(s *setup) {
	s.eachHost(func(m *member) error {
		m.set("bootstrap.pg_hba", nil)
		if s.postgres.Major >= 16 {
			file, err := m.WriteFile("rules.conf", strings.Join(s.hbaRules[1:], "\n")+"\n")
			m.set("postgresql.pg_hba", []string{s.hbaRules[0], "include " + file})
			return err
		}
		file, err := m.WriteFile("users.conf", "postgres\nreplicator\n")
		rules := []string{s.hbaRules[0]}
		for _, rule := range s.hbaRules[1:] {
			fields := strings.Fields(rule)
			fields[2] = "@" + file
			rules = append(rules, strings.Join(fields, " "))
		}
		m.set("postgresql.pg_hba", rules)
		return err
	})
}

func applySecret(s *setup) {
	const secret = "the-secret-of-every-set-up-in-a-test"
	if !s.has("from-0.4.0") && !s.has("from-0.5.0") { // doctor checks that each server presents it
		s.set("tls.extra_names", []string{"shared.example.com"})
	}
	s.eachHost(func(m *member) error {
		m.set("tls.secret", secret)
		m.set("tls.extra_names", []string{"db.example.com", "192.0.2.1"})
		m.set("restapi.monitor", map[string]any{"username": "monitor", "password": "only-for-reading"})
		if store, ok := s.Store.(*testcluster.EmbedEtcd); ok && m == s.members[0] {
			return store.UseSecret(secret)
		}
		return nil
	})
}

func applyPasswordFiles(s *setup) {
	s.eachHost(func(m *member) error {
		for role, password := range map[string]string{
			"superuser": testcluster.SuperuserPassword, "replication": testcluster.ReplicationPassword,
		} {
			file, err := m.WriteFile(role+".password", password+"\n")
			if err != nil {
				return err
			}
			m.set("postgresql.authentication."+role+".password", nil)
			m.set("postgresql.authentication."+role+".password_file", file)
		}
		return nil
	})
}

func applyAddressCertificate(m *member) (*testcluster.TLSFiles, error) {
	return m.s.Authority.Issue(m.Host, m.Host)
}

func applyCommonNameCertificate(m *member) (*testcluster.TLSFiles, error) {
	return m.s.Authority.IssueCommonName(m.Host)
}

func withTLS(s *setup, serverCertificate func(*member) (*testcluster.TLSFiles, error)) {
	s.hbaRules = []string{
		s.hbaRules[0],
		"hostssl replication all all cert",
		"hostssl all all all scram-sha-256 clientcert=verify-full",
	}
	s.options.EtcdTLS = func(a *testcluster.Authority, address string) (*testcluster.TLSFiles, error) {
		return a.Issue("etcd", address)
	}
	s.eachHost(func(m *member) error {
		server, err := serverCertificate(m)
		if err != nil {
			return err
		}
		return errors.Join(m.servePostgresTLS(server), m.logInWithTLS("superuser", "postgres"),
			m.logInWithTLS("replication", "replicator"), m.useTLSBetweenAgents())
	})
}

// installKey copies a key to the host, with the owner and mode that PostgreSQL demands.
func (m *member) installKey(name, key string) (string, error) {
	text, err := os.ReadFile(key)
	if err != nil {
		return "", err
	}
	file, err := m.WriteFile(name+".key", string(text))
	return file, errors.Join(err, os.Chmod(file, 0o600))
}

func (m *member) servePostgresTLS(files *testcluster.TLSFiles) error {
	key, err := m.installKey("server", files.Key)
	m.set("postgresql.parameters.ssl", "on")
	m.set("postgresql.parameters.ssl_ca_file", files.CA)
	m.set("postgresql.parameters.ssl_cert_file", files.Cert)
	m.set("postgresql.parameters.ssl_key_file", key)
	return err
}

// logInWithTLS gives a role of postgresql.authentication its certificate. Clients use the
// superuser's.
func (m *member) logInWithTLS(role, user string) error {
	files, err := m.s.Authority.IssueCommonName(user)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(files.Cert)
	if err != nil {
		return err
	}
	cert, errCert := m.WriteFile(user+".crt", string(text))
	key, errKey := m.installKey(user, files.Key)
	section := "postgresql.authentication." + role
	m.set(section+".sslmode", "verify-full")
	m.set(section+".sslrootcert", files.CA)
	m.set(section+".sslcert", cert)
	m.set(section+".sslkey", key)
	if err := errors.Join(errCert, errKey); err != nil || role != "superuser" {
		return err
	}
	m.s.loginOptions = fmt.Sprintf("sslmode=require sslcert=%s sslkey=%s", cert, key)
	return m.s.UseClientCertificate(&testcluster.TLSFiles{Cert: cert, Key: key})
}

func (m *member) useTLSBetweenAgents() error {
	files, err := m.s.Authority.Issue("agent-"+m.Host, m.Host)
	if err != nil {
		return err
	}
	m.Scheme = "https"
	m.set("restapi.cafile", files.CA)
	m.set("restapi.certfile", files.Cert)
	m.set("restapi.keyfile", files.Key)
	m.set("restapi.verify_client", "required")
	m.set("ctl", map[string]any{"cacert": files.CA, "certfile": files.Cert, "keyfile": files.Key})
	if m.s.Kind == testcluster.EtcdStore {
		m.set("etcd3.protocol", "https")
		m.set("etcd3.cacert", files.CA)
		m.set("etcd3.cert", files.Cert)
		m.set("etcd3.key", files.Key)
	}
	return nil
}
