package wire

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

// Authority derives the authority from the secret of cfg.
func Authority(cfg *config.Config) (*authority.Authority, error) {
	return authority.New(string(cfg.TLS.Secret), string(cfg.TLS.PreviousSecret))
}

// IssueFiles writes the certificates that a member derives from its secret, if it has one. Files
// that are right are not touched, so a full disk does not keep a member from starting again.
func IssueFiles(cfg *config.Config) error {
	if cfg.TLS.Secret == "" {
		return nil
	}
	ca, err := Authority(cfg)
	if err != nil {
		return err
	}
	pair, err := ca.Member(cmp.Or(cfg.Name, "witness"), hostsOf(cfg))
	if err != nil {
		return err
	}
	err = os.MkdirAll(filepath.Dir(cfg.TLS.CAFile), 0o700)
	if err == nil {
		err = errors.Join(writeIfChanged(cfg.TLS.CAFile, ca.Trusted()),
			writeIfChanged(cfg.TLS.MemberFile, pair.Joined()))
	}
	if err != nil {
		return fmt.Errorf("write the certificates for tls.secret: %w (hint: the agent's user must be able to write "+
			"to that directory)", err)
	}
	return nil
}

// IssueServerFile writes a certificate like the member's, with more names, and returns its path.
// Call IssueFiles first.
func IssueServerFile(cfg *config.Config, names []string) (path string, err error) {
	ca, err := Authority(cfg)
	if err != nil {
		return "", err
	}
	pair, err := ca.Member(cfg.Name, append(hostsOf(cfg), names...))
	if err != nil {
		return "", err
	}
	path = filepath.Join(filepath.Dir(cfg.TLS.MemberFile), "postgresql.pem")
	if err := writeIfChanged(path, pair.Joined()); err != nil {
		return "", fmt.Errorf("write the certificate for tls.extra_names: %w", err)
	}
	return path, nil
}

// hostsOf lists the names and addresses by which clients reach the member of cfg.
func hostsOf(cfg *config.Config) []string {
	pg := cfg.PostgreSQL
	hosts := append([]string{
		"localhost", "127.0.0.1", "::1", cfg.RestAPI.ConnectAddress.Host, pg.ConnectAddress.Host, pg.ProxyAddress.Host,
	}, slices.Concat(pg.ListenHosts, strings.Fields(cfg.TLS.ExtraNames))...)
	if e := cfg.EmbedEtcd; e != nil {
		urls := slices.Concat(e.ClientAdvertise, e.PeerAdvertise, e.ClientListen, e.PeerListen)
		for _, m := range e.InitialCluster {
			if m.Name == e.Name {
				urls = append(urls, m.URL)
			}
		}
		for _, text := range urls {
			if u, err := url.Parse(text); err == nil {
				hosts = append(hosts, u.Hostname())
			}
		}
	}
	return slices.DeleteFunc(hosts, func(h string) bool { return h == "" || config.HostPort{Host: h}.Wildcard() })
}

// writeIfChanged gives path its content, for its owner alone.
func writeIfChanged(path string, content []byte) error {
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, content) {
		if info, err := os.Stat(path); err == nil && info.Mode().Perm() == 0o600 { // PostgreSQL checks that
			return nil
		}
	}
	return files.Replace(path, content, 0o600)
}

// AsClient makes cfg fit for a program that is no member, and may run on any machine as any user:
// the names of the files that an agent issues are replaced by a client certificate in memory.
// On a member's host, it also tries the members of the embedded etcd that the file does not list.
// With allow_plain, it tries them without TLS too.
func AsClient(cfg *config.Config, name string) error {
	if cfg.EmbedEtcd != nil {
		addSavedMembers(cfg.EmbedEtcd)
	}
	if e := cfg.EmbedEtcd; e != nil && cfg.TLS.AllowPlain {
		for _, u := range e.Hosts {
			if plain := strings.Replace(u, "https://", "http://", 1); !slices.Contains(e.Hosts, plain) {
				e.Hosts = append(e.Hosts, plain)
			}
		}
	}
	if cfg.TLS.Secret == "" {
		return nil
	}
	ca, err := Authority(cfg)
	if err != nil {
		return err
	}
	pair, err := ca.Client(name)
	if err != nil {
		return err
	}
	trusted, own := string(ca.Trusted()), string(pair.Joined())
	if cfg.TLS.Issues(cfg.Ctl.CertFile) {
		cfg.Ctl.CACert, cfg.Ctl.CertFile = trusted, own
	}
	if e := cfg.EmbedEtcd; e != nil && cfg.TLS.Issues(e.Cert) {
		e.CACert, e.Cert, e.Key = trusted, own, own
	}
	return nil
}
