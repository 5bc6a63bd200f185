package patroni

import (
	"errors"
	"reflect"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/version"
	"github.com/tanist-ha/tanist/rest"
)

// reloadREST applies the new file to the REST API and to the client for the other members.
func (a *Agent) reloadREST(next *config.Config) error {
	if next.TLS != a.cfg.TLS {
		if next.RestAPI.Username == "" && a.restSection.Username != "" {
			// The client certificates that replace the login may depend on the new section.
			return errors.New("restapi stays as it was: its credentials cannot be removed while a change of tls is " +
				"pending (hint: put them back until tanistctl reexec has applied that change)")
		}
		next = a.withRunningTLS(*next)
	}
	err := a.peers.Change(wire.RESTClient(next, true))
	if err == nil {
		a.ctlSection = next.Ctl
	}
	if reflect.DeepEqual(a.restSection, next.RestAPI) {
		return err // keep what an embedder has set through Config.Change
	}
	api, server := apiConfig(next, nil)
	if reloadErr := a.node.ReloadREST(api, server.TLS); reloadErr != nil {
		return errors.Join(err, reloadErr) // the next reload tries again
	}
	a.restSection = next.RestAPI
	return err
}

// withRunningTLS returns next with the section tls and the certificates that are in use. They wait
// for a new process, but a leaked password must end at once.
func (a *Agent) withRunningTLS(next config.Config) *config.Config {
	api, ctl := a.restSection, a.ctlSection
	ctl.Username, ctl.Password = next.Ctl.Username, next.Ctl.Password
	next.TLS, next.Ctl = a.cfg.TLS, ctl
	r := &next.RestAPI
	r.CertFile, r.KeyFile, r.KeyFilePassword = api.CertFile, api.KeyFile, api.KeyFilePassword
	r.CAFile, r.VerifyClient = api.CAFile, api.VerifyClient
	if len(r.Allowlist) == 0 && !r.AllowlistIncludeMembers { // the new section may be what replaces it
		r.Allowlist, r.AllowlistIncludeMembers = api.Allowlist, api.AllowlistIncludeMembers
	}
	return &next
}

// apiConfig returns the configuration of the REST API and of its HTTP server.
func apiConfig(cfg *config.Config, check func(raw []byte) error) (rest.Config, rest.ServerConfig) {
	r := cfg.RestAPI
	verify := rest.Verify(r.VerifyClient)
	api := rest.Config{
		Check:   check,
		Version: version.Patroni,
		Release: version.Release,
		Access: rest.Access{
			Username:                r.Username,
			Password:                string(r.Password),
			MonitorUsername:         r.MonitorUsername,
			MonitorPassword:         string(r.MonitorPassword),
			Verify:                  verify,
			Allowlist:               r.Allowlist,
			AllowlistIncludeMembers: r.AllowlistIncludeMembers,
			RequireTLS:              cfg.TLS.Secret != "" && (!cfg.TLS.AllowPlain || r.VerifyClient != "none"),
			GuardKeys:               cfg.TLS.Secret != "" && !cfg.TLS.AllowPlain,
		},
		ServerTokens: r.ServerTokens,
		HTTPHeaders:  r.HTTPExtraHeaders,
		HTTPSHeaders: r.HTTPSExtraHeaders,
	}
	server := rest.ServerConfig{
		Listen: r.Listen.String(),
		TLS: rest.TLS{
			CertFile:        r.CertFile,
			KeyFile:         r.KeyFile,
			KeyFilePassword: string(r.KeyFilePassword),
			CAFile:          r.CAFile,
			Verify:          verify,
			Ciphers:         r.Ciphers,
			AlsoPlain:       cfg.TLS.Issues(r.CertFile),
		},
	}
	return api, server
}
