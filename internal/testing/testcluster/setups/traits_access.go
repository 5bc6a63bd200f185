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
			Choice: "kind of TLS", Apply: func(s *Setup) { withTLS(s, applyAddressCertificate) },
		},
		{
			Name: "tls-common-name", About: "the same, and servers are verified by a Common Name only",
			Choice: "kind of TLS", Apply: func(s *Setup) { withTLS(s, applyCommonNameCertificate) },
		},
		{
			Name: "secret", About: "the same from tls.secret, which leaves an external store as it is",
			Choice: "kind of TLS", Apply: applySecret,
			excludes: originsBefore("0.4.0"),
		},
		{
			Name: "password-files", About: "the passwords of the superuser and of replication come from files",
			Apply:    applyPasswordFiles,
			excludes: originsBefore("0.5.0"),
		},
		{
			Name: "hba-bootstrap", About: "access rules from bootstrap.pg_hba, as without such a trait",
			Choice: "source of pg_hba.conf", Apply: func(*Setup) {},
		},
		{
			Name: "hba-settings", About: "access rules from the cluster's settings",
			Choice: "source of pg_hba.conf", Apply: applyRulesFromSettings,
		},
		{
			Name: "hba-includes", About: "access rules that include files of each host",
			Choice: "source of pg_hba.conf", Apply: applyIncludedRules,
		},
	}
}

func applyRulesFromSettings(s *Setup) {
	s.Set("postgresql.pg_hba", s.hbaRules)
	s.EachHost(func(m *Member) error {
		m.Set("bootstrap.pg_hba", nil)
		return nil
	})
}

// applyIncludedRules uses include from PostgreSQL 16 on, and before that a file with the names of
// users.
func applyIncludedRules(s *Setup) {
	s.EachHost(func(m *Member) error {
		m.Set("bootstrap.pg_hba", nil)
		if s.Postgres.Major >= 16 {
			file, err := m.WriteFile("rules.conf", strings.Join(s.hbaRules[1:], "\n")+"\n")
			m.Set("postgresql.pg_hba", []string{s.hbaRules[0], "include " + file})
			return err
		}
		file, err := m.WriteFile("users.conf", "postgres\nreplicator\n")
		rules := []string{s.hbaRules[0]}
		for _, rule := range s.hbaRules[1:] {
			fields := strings.Fields(rule)
			fields[2] = "@" + file
			rules = append(rules, strings.Join(fields, " "))
		}
		m.Set("postgresql.pg_hba", rules)
		return err
	})
}

func applySecret(s *Setup) {
	const secret = "the-secret-of-every-set-up-in-a-test"
	if !s.Has("from-0.4.0") && !s.Has("from-0.5.0") { // doctor checks that each server presents it
		s.Set("tls.extra_names", []string{"shared.example.com"})
	}
	s.EachHost(func(m *Member) error {
		m.Set("tls.secret", secret)
		m.Set("tls.extra_names", []string{"db.example.com", "192.0.2.1"})
		m.Set("restapi.monitor", map[string]any{"username": "monitor", "password": "only-for-reading"})
		if store, ok := s.Store.(*testcluster.EmbedEtcd); ok && m == s.Members[0] {
			return store.UseSecret(secret)
		}
		return nil
	})
}

func applyPasswordFiles(s *Setup) {
	s.EachHost(func(m *Member) error {
		for role, password := range map[string]string{
			"superuser": testcluster.SuperuserPassword, "replication": testcluster.ReplicationPassword,
		} {
			file, err := m.WriteFile(role+".password", password+"\n")
			if err != nil {
				return err
			}
			m.Set("postgresql.authentication."+role+".password", nil)
			m.Set("postgresql.authentication."+role+".password_file", file)
		}
		return nil
	})
}

func applyAddressCertificate(m *Member) (*testcluster.TLSFiles, error) {
	return m.Setup.Authority.Issue(m.Host, m.Host)
}

func applyCommonNameCertificate(m *Member) (*testcluster.TLSFiles, error) {
	return m.Setup.Authority.IssueCommonName(m.Host)
}

func withTLS(s *Setup, serverCertificate func(*Member) (*testcluster.TLSFiles, error)) {
	s.hbaRules = []string{
		s.hbaRules[0],
		"hostssl replication all all cert",
		"hostssl all all all scram-sha-256 clientcert=verify-full",
	}
	s.ClusterOptions.EtcdTLS = func(a *testcluster.Authority, address string) (*testcluster.TLSFiles, error) {
		return a.Issue("etcd", address)
	}
	s.EachHost(func(m *Member) error {
		server, err := serverCertificate(m)
		if err != nil {
			return err
		}
		return errors.Join(m.servePostgresTLS(server), m.logInWithTLS("superuser", "postgres"),
			m.logInWithTLS("replication", "replicator"), m.useTLSBetweenAgents())
	})
}

// installKey copies a key to the host, with the owner and mode that PostgreSQL demands.
func (m *Member) installKey(name, key string) (string, error) {
	text, err := os.ReadFile(key)
	if err != nil {
		return "", err
	}
	file, err := m.WriteFile(name+".key", string(text))
	return file, errors.Join(err, os.Chmod(file, 0o600))
}

func (m *Member) servePostgresTLS(files *testcluster.TLSFiles) error {
	key, err := m.installKey("server", files.Key)
	m.Set("postgresql.parameters.ssl", "on")
	m.Set("postgresql.parameters.ssl_ca_file", files.CA)
	m.Set("postgresql.parameters.ssl_cert_file", files.Cert)
	m.Set("postgresql.parameters.ssl_key_file", key)
	return err
}

// logInWithTLS gives a role of postgresql.authentication its certificate. Clients use the
// superuser's.
func (m *Member) logInWithTLS(role, user string) error {
	files, err := m.Setup.Authority.IssueCommonName(user)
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
	m.Set(section+".sslmode", "verify-full")
	m.Set(section+".sslrootcert", files.CA)
	m.Set(section+".sslcert", cert)
	m.Set(section+".sslkey", key)
	if err := errors.Join(errCert, errKey); err != nil || role != "superuser" {
		return err
	}
	m.Setup.loginOptions = fmt.Sprintf("sslmode=require sslcert=%s sslkey=%s", cert, key)
	return m.Setup.UseClientCertificate(&testcluster.TLSFiles{Cert: cert, Key: key})
}

func (m *Member) useTLSBetweenAgents() error {
	files, err := m.Setup.Authority.Issue("agent-"+m.Host, m.Host)
	if err != nil {
		return err
	}
	m.Scheme = "https"
	m.Set("restapi.cafile", files.CA)
	m.Set("restapi.certfile", files.Cert)
	m.Set("restapi.keyfile", files.Key)
	m.Set("restapi.verify_client", "required")
	m.Set("ctl", map[string]any{"cacert": files.CA, "certfile": files.Cert, "keyfile": files.Key})
	if m.Setup.Kind == testcluster.EtcdStore {
		m.Set("etcd3.protocol", "https")
		m.Set("etcd3.cacert", files.CA)
		m.Set("etcd3.cert", files.Cert)
		m.Set("etcd3.key", files.Key)
	}
	return nil
}
