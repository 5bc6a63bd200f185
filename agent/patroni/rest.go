package patroni

import (
	"errors"
	"reflect"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/assembly/wire"
	"github.com/tanist-ha/tanist/internal/version"
	"github.com/tanist-ha/tanist/rest"
)

// reloadREST makes the API, and the way to the members, follow the file.
func (a *Agent) reloadREST(next *config.Config) error {
	err := a.peers.Change(wire.RESTClient(next, true))
	if reflect.DeepEqual(a.served, next.RestAPI) {
		return err // an embedder may have changed what the file says
	}
	api, server := apiConfig(next, nil)
	if failed := a.node.ReloadREST(api, server.TLS); failed != nil {
		return errors.Join(err, failed) // the next reload tries again
	}
	a.served = next.RestAPI
	return err
}

// apiConfig describes the REST API, and how it is served.
func apiConfig(cfg *config.Config, check func(raw []byte) error) (rest.Config, rest.ServerConfig) {
	r := cfg.RestAPI
	verify := rest.Verify(r.VerifyClient)
	return rest.Config{
			Check: check, Version: version.Patroni, Release: version.Release,
			Access: rest.Access{
				Username: r.Username, Password: string(r.Password), Verify: verify,
				Allowlist: r.Allowlist, AllowlistIncludeMembers: r.AllowlistIncludeMembers,
			},
			ServerTokens: r.ServerTokens, HTTPHeaders: r.HTTPExtraHeaders, HTTPSHeaders: r.HTTPSExtraHeaders,
		}, rest.ServerConfig{
			Listen: r.Listen.String(),
			TLS: rest.TLS{
				CertFile: r.CertFile, KeyFile: r.KeyFile, KeyFilePassword: string(r.KeyFilePassword), CAFile: r.CAFile,
				Verify: verify, Ciphers: r.Ciphers,
			},
		}
}
