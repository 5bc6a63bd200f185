package wire

import (
	"errors"

	"github.com/tanist-ha/tanist/config"
)

// DefaultRESTPort is where tanist join connects if its address has no port.
const DefaultRESTPort = 8008

// CheckJoinable returns why no host can join the cluster of cfg with a token, or nil.
func CheckJoinable(cfg *config.Config) error {
	e, api := cfg.EmbedEtcd, cfg.RestAPI
	if e == nil || !e.FromSecret || api.CertFile != "" && !cfg.TLS.Issues(api.CertFile) {
		return errors.New("join tokens need the embedded etcd, and tls.secret for it and for the REST API " +
			"(hint: in other clusters, add a member with tanist --generate-config --from FILE)")
	}
	return nil
}

// JoinAddress is the argument of tanist join that leads to the member of cfg. A witness has none.
func JoinAddress(cfg *config.Config) string {
	at := cfg.RestAPI.ConnectAddress
	if at.Port == DefaultRESTPort || at.Host == "" {
		return at.Host
	}
	return at.String()
}
