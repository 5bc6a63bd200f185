package patroni

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/pg/libpq"
	"github.com/tanist-ha/tanist/postgres"
)

// withServerTLS adds the parameters with which PostgreSQL shows the certificate from the secret.
// l.mu is held.
func (l *liveConfig) withServerTLS(s ha.Settings) ha.Settings {
	if !l.initial.TLS.PostgreSQL {
		return s
	}
	file := cmp.Or(l.serverFile, l.initial.TLS.MemberFile)
	parameters := map[string]string{}
	maps.Copy(parameters, s.Postgres.Parameters)
	parameters["ssl"], parameters["ssl_cert_file"], parameters["ssl_key_file"] = "on", file, file
	s.Postgres.Parameters = parameters
	return s
}

// withLoginTLS makes a role accept only servers that have the secret, unless its options say whom
// to trust. Names are not checked: only members have a server's certificate, and the source of a
// standby cluster may be behind a proxy.
func withLoginTLS(c config.Credentials, t config.TLS) config.Credentials {
	if !verifiesSecret(c, t) {
		return c
	}
	options := postgres.Conninfo{"sslmode": "verify-ca", "sslrootcert": t.CAFile}
	maps.Copy(options, c.Options)
	if libpq.DefaultCertIsDenied(options) { // as under a supervisor that keeps root's HOME
		options["sslcert"] = filepath.Join(filepath.Dir(t.CAFile), "none.crt") // libpq ignores a missing file
	}
	c.Options = options
	return c
}

// verifiesSecret reports whether the role accepts only server certificates from the secret.
func verifiesSecret(c config.Credentials, t config.TLS) bool {
	hasOwn := c.Options["sslmode"] != "" || c.Options["sslrootcert"] != ""
	return t.PostgreSQL && !t.AllowPlain && c.Username != "" && !hasOwn
}

// checkStore makes doctor's checks of the embedded etcd.
func (a *Agent) checkStore(ctx context.Context) []finding.Finding {
	if a.embeddedEtcd == nil {
		return nil
	}
	all := a.embeddedEtcd.CheckMajority(ctx, a.Node())
	all = append(all, a.etcdDisk.Check(ctx, a.cfg.Name, a.cfg.EmbedEtcd.DataDir, a.cfg.PostgreSQL.DataDir)...)
	if why := a.storeExposure(); why != "" {
		all = append(all, finding.Newf(finding.StoreOpen, a.cfg.Name,
			"anyone who can reach the embedded etcd of %s can change the cluster: %s", a.cfg.Name, why))
	}
	return all
}

func (a *Agent) storeVoters(ctx context.Context) map[string]bool {
	if a.embeddedEtcd == nil {
		return nil
	}
	return a.embeddedEtcd.Voters(ctx, a.cfg.Name)
}

// storeExposure says why anybody can use the embedded etcd. It is empty if nobody can.
func (a *Agent) storeExposure() string {
	isPlain := func(u string) bool { return strings.HasPrefix(u, "http://") }
	switch e := a.cfg.EmbedEtcd; {
	case e.CACert == "" || slices.ContainsFunc(slices.Concat(e.ClientListen, e.PeerListen), isPlain):
		return "it does not require a client certificate"
	case a.embeddedEtcd.IsConverting():
		return "it waits until all members have TLS"
	}
	return ""
}

// checkTLSChange refuses a step after which this member and those that have not made it yet could
// not talk to each other.
func checkTLSChange(running, next config.TLS) error {
	switch {
	case running.Secret == next.Secret:
		return nil
	case next.Secret == "":
		return errors.New("tls.secret was removed (hint: undo that; TLS cannot be turned off in a running cluster)")
	case running.Secret == "" && !next.AllowPlain:
		return errors.New("tls.secret is new (hint: set tls.allow_plain too, until all members have the secret)")
	case running.Secret != "" && next.PreviousSecret != running.Secret:
		return errors.New("tls.secret has changed " +
			"(hint: keep the old one in tls.previous_secret, until all members have the new one)")
	}
	return wire.CheckSecretIsRandom(next)
}

// NeedsReexec reports whether the file has changes that only a new process applies, and for which
// [Agent.Suspend] lets one take over: those of the section tls.
func (a *Agent) NeedsReexec() (bool, error) {
	next, _, err := a.live.read(config.Checks{})
	if err != nil {
		if next != nil && next.TLS == a.cfg.TLS {
			return false, nil // its mistakes are a matter for a reload
		}
		return false, err
	}
	if err := checkTLSChange(a.cfg.TLS, next.TLS); err != nil {
		return false, err
	}
	return next.TLS != a.cfg.TLS, nil
}
