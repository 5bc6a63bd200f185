package wire

import (
	"errors"
	"regexp"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/config/fromfile"
	"github.com/tanist-ha/tanist/internal/config/secretfile"
	"github.com/tanist-ha/tanist/internal/proxy/haproxy"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// OperatorClient returns the REST client of a program that is no member. Call AsClient first.
func OperatorClient(cfg *config.Config) (*restclient.Client, error) {
	o := RESTClient(cfg, cfg.Ctl.Insecure)
	// Agents do this only with tls.secret: failsafe mode must work while members get certificates.
	isPlainMember := cfg.PostgreSQL.DataDir != "" && cfg.RestAPI.Scheme() == "http"
	o.NoPlainPassword = o.CACert != "" && !cfg.TLS.AllowPlain && !isPlainMember
	return restclient.New(o)
}

// Facts returns what package operate needs of cfg. Call AsClient first.
func Facts(cfg *config.Config) fromfile.Facts {
	f := fromfile.Facts{
		Parse: cfg.Dynamic, HealthChecks: haproxy.TLS, Scope: cfg.Scope,
		Secret: string(cfg.TLS.Secret), NotJoinable: CheckJoinable(cfg),
	}
	switch api := cfg.RestAPI; {
	case api.VerifyClient == "required":
		f.HealthChecks = haproxy.ClientCertificate
	case cfg.TLS.Issues(api.CertFile): // such an API serves plain HTTP too, which needs no files
		f.HealthChecks = haproxy.Plain
	}
	if e := cfg.EmbedEtcd; e != nil {
		f.Etcd = embeddedEtcd{e.Hosts, EmbeddedEtcdTLS(e), e.DataDir, e.PeerAdvertise}
	}
	return f
}

// The keys and variables of the secrets that a client needs to reach the DCS, and the REST APIs.
var (
	tlsSecret   = regexp.MustCompile(`(?i)^(patroni_)?tls[._]`)
	storeSecret = regexp.MustCompile(`(?i)^(patroni_)?(etcd3?|consul|zookeeper|exhibitor)[._]`)
	apiSecret   = regexp.MustCompile(`(?i)^(patroni_)?(ctl[._]|restapi[._](authentication|password))`)
)

// storeAddress matches the keys and variables that say where the DCS is.
var storeAddress = regexp.MustCompile(`(?i)^(patroni_)?(etcd3?|consul|zookeeper|(zookeeper\.)?exhibitor|embedetcd)` +
	`[._](hosts?|url|proxy|port)(\[\d+\])?$`)

// ClientProblems picks from the problems of config.Load those that concern a client: the files with
// secrets for the REST API and for the DCS, and the addresses of the DCS. With only the other
// addresses, a client might work on other keys than the members. The remaining mistakes are left
// for the agent to report.
func ClientProblems(problems error, hasOtherStore bool) (ofAPI []error, ofStore error) {
	for _, each := range document.Errors(problems) {
		switch e, ok := errors.AsType[*config.Error](each); {
		case ok && storeAddress.MatchString(e.Key) && !hasOtherStore:
			return ofAPI, e
		case !ok || !secretfile.IsKey(e.Key):
		case tlsSecret.MatchString(e.Key), storeSecret.MatchString(e.Key) && !hasOtherStore:
			return ofAPI, e
		case apiSecret.MatchString(e.Key):
			ofAPI = append(ofAPI, e)
		}
	}
	return ofAPI, nil
}

// HasWholeStore is HasStore, but Kubernetes also needs its labels. A pod's variables often have
// only a part of that section, and members would not see an object that the tool made without them.
func HasWholeStore(cfg *config.Config) bool {
	return cfg.HasStore() && (cfg.Kubernetes == nil || cfg.Kubernetes.Labels != nil)
}
