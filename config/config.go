package config

import (
	"net/url"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// Config is what one agent or tool reads from its file and environment. It does not change until
// the file is read again. The cluster's dynamic configuration comes from Dynamic.
type Config struct {
	Path      string // as it was given to Load; "" for the environment alone
	Scope     string // name of the cluster
	Namespace string // prefix of the keys in the store, without slashes around: "service" unless set; "/" for none
	Name      string // of this member; unique in the cluster
	Site      string // where this member runs, such as a region; may be empty
	Witness   bool   // this member runs the embedded etcd, and no PostgreSQL

	TLS        TLS
	RestAPI    RestAPI
	Ctl        Ctl
	Etcd3      *Etcd3      // from etcd3: or etcd:; nil if neither is there
	Consul     *Consul     // nil if the section is not there
	ZooKeeper  *ZooKeeper  // nil if neither zookeeper nor exhibitor is there
	EmbedEtcd  *EmbedEtcd  // nil if the agent runs no etcd of its own
	Kubernetes *Kubernetes // nil if the section is not there
	Log        Log
	Bootstrap  Bootstrap
	PostgreSQL PostgreSQL
	Tags       ha.Tags
	Watchdog   Watchdog

	tree *document.Tree
}

func (c *Config) readTopLevel(s *document.Section) {
	c.Name = s.Text("name", "")
	if c.Name == "" {
		c.Name = s.Sub("postgresql").Text("name", "") // as Patroni 1 had it
	}
	c.Scope, c.Site = s.Text("scope", ""), s.Text("site", "")
	c.Witness = s.Boolean("witness", false)
	if c.Namespace = strings.Trim(s.Text("namespace", dcs.DefaultNamespace), "/"); c.Namespace == "" {
		c.Namespace = dcs.RootNamespace
	}
	for _, k := range []string{"thread_pool_size", "thread_stack_size"} { // for Patroni's Python threads
		s.Known[k] = true
	}
	for _, k := range []string{"ttl", "loop_wait", "retry_timeout"} {
		if s.Has(k) {
			what, hint := s.ExplainUnknown(k)
			s.Reader.Ignore(s.At(k), what, hint)
		}
	}
}

// HasStore reports whether a store is named that this release can use.
func (c *Config) HasStore() bool {
	return c.Etcd3 != nil || c.Consul != nil || c.ZooKeeper != nil || c.EmbedEtcd != nil || c.Kubernetes != nil
}

// ConnURL is published as conn_url: postgres://HOST:PORT/DATABASE, without credentials.
func (c *Config) ConnURL() string { return c.postgresURL(c.PostgreSQL.ConnectAddress) }

// ProxyURL is published as proxy_url; "" without proxy_address.
func (c *Config) ProxyURL() string { return c.postgresURL(c.PostgreSQL.ProxyAddress) }

func (c *Config) postgresURL(a HostPort) string {
	if a == (HostPort{}) {
		return ""
	}
	return (&url.URL{Scheme: "postgres", Host: a.String(), Path: "/" + c.PostgreSQL.Database}).String()
}

// APIURL is published as api_url: http(s)://HOST:PORT/patroni.
func (c *Config) APIURL() string {
	if c.RestAPI.ConnectAddress == (HostPort{}) {
		return ""
	}
	return c.RestAPI.Scheme() + "://" + c.RestAPI.ConnectAddress.String() + "/patroni"
}
