package patroni

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/tls/tlsfile"
)

// checkStart reads the file, and the certificates and keys that it names, as a new agent would.
func (l *liveConfig) checkStart() error {
	next, _, err := l.read(config.Checks{Programs: true, Files: true})
	if err == nil {
		dynamic := l.dynamic()
		_, err = next.Dynamic(dynamic)
	}
	if err != nil {
		return refusedAt(err)
	}
	for _, f := range tlsFilesOf(next) {
		if next.TLS.Issues(f.pair.CertFile) {
			f.pair = tlsfile.Pair{} // the start writes it
		}
		if next.TLS.Issues(f.authority) {
			f.authority = ""
		}
		if _, err := tlsfile.Client(f.authority, f.pair); err != nil {
			return fmt.Errorf("in the section %s: %w", f.section, err)
		}
	}
	return nil
}

// refusedAt names only the places of the mistakes in a file: their texts may quote a secret.
func refusedAt(err error) error {
	var places []string
	for _, each := range document.Errors(err) {
		if e, ok := errors.AsType[*config.Error](each); ok && (e.Key != "" || e.Line != 0) {
			place := placeOf(config.Warning{Where: e.Where})
			if e.Key == "" {
				place = fmt.Sprintf("line %d", e.Line)
			}
			places = append(places, place+" of "+e.Source)
		}
	}
	const hint = " (hint: tanist --validate-config FILE says why, when the agent's user runs it)"
	if len(places) == 0 {
		return errors.New("it would refuse its configuration" + hint)
	}
	return errors.New("it would refuse " + strings.Join(slices.Compact(places), ", ") + hint)
}

// tlsFiles are those that one section of the file names.
type tlsFiles struct {
	section, authority string
	pair               tlsfile.Pair
}

// tlsFilesOf lists the files that an agent loads at its start.
func tlsFilesOf(cfg *config.Config) (all []tlsFiles) {
	add := func(section, authority, cert, key string, password config.Secret) {
		pair := tlsfile.Pair{CertFile: cert, KeyFile: key, Password: string(password)}
		all = append(all, tlsFiles{section, authority, pair})
	}
	if r := cfg.RestAPI; r.CertFile != "" {
		add("restapi", r.CAFile, r.CertFile, r.KeyFile, r.KeyFilePassword)
	}
	add("ctl", cfg.Ctl.CACert, cfg.Ctl.CertFile, cfg.Ctl.KeyFile, cfg.Ctl.KeyFilePassword)
	if e := cfg.EmbedEtcd; e != nil && e.Protocol == "https" {
		add("embedetcd", e.CACert, e.Cert, e.Key, "")
	}
	if e := cfg.Etcd3; e != nil && (e.Protocol == "https" || e.SRV != "") {
		add(e.Section, e.CACert, e.Cert, e.Key, "")
	}
	if c := cfg.Consul; c != nil && c.Scheme == "https" {
		add("consul", c.CACert, c.Cert, c.Key, "")
	}
	if z := cfg.ZooKeeper; z != nil && z.UseSSL {
		add("zookeeper", z.CACert, z.Cert, z.Key, z.KeyPassword)
	}
	return all
}
