package patroni

import (
	"errors"
	"reflect"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/assembly/wire"
	"github.com/tanist-ha/tanist/internal/version"
	"github.com/tanist-ha/tanist/rest"
)

// reloadREST applies the new file to the REST API and to the client for the other members.
func (a *Agent) reloadREST(next *config.Config) error {
	if next.TLS != a.cfg.TLS {
		return nil // the sections depend on it, and it waits for a new process
	}
	err := a.peers.Change(wire.RESTClient(next, true))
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

// apiConfig returns the configuration of the REST API and of its HTTP server.
func apiConfig(cfg *config.Config, check func(raw []byte) error) (rest.Config, rest.ServerConfig) {
	r := cfg.RestAPI
	verify := rest.Verify(r.VerifyClient)
	fromSecret := cfg.TLS.Issues(r.CertFile)
	api := rest.Config{
		Check:   check,
		Version: version.Patroni,
		Release: version.Release,
		Access: rest.Access{
			Username:                r.Username,
			Password:                string(r.Password),
			Verify:                  verify,
			Allowlist:               r.Allowlist,
			AllowlistIncludeMembers: r.AllowlistIncludeMembers,
			RequireTLS:              fromSecret && (!cfg.TLS.AllowPlain || r.VerifyClient != "none"),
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
			AlsoPlain:       fromSecret,
		},
	}
	return api, server
}
