package config

import "github.com/tanist-ha/tanist/internal/config/document"

// refusedStores maps the sections of Patroni that this release does not support to an error and a
// hint.
var refusedStores = map[string][2]string{
	"raft": {
		"Patroni's raft is deprecated there and not supported here",
		"use embedetcd, an etcd inside the agent, or etcd3",
	},
	"citus": {"Citus is not supported", "remove the section, or stay with Patroni for Citus clusters"},
}

// storeReaders reads each store's section into c, in the order in which sections are looked for.
var storeReaders = []struct {
	section string
	read    func(c *Config, s *document.Section, env environ)
}{
	{"etcd3", func(c *Config, s *document.Section, _ environ) { c.Etcd3 = readEtcd(s, "etcd3") }},
	{"etcd", func(c *Config, s *document.Section, _ environ) { c.Etcd3 = readEtcd(s, "etcd") }},
	{"consul", func(c *Config, s *document.Section, env environ) { c.Consul = readConsul(s, env) }},
	{"zookeeper", func(c *Config, s *document.Section, _ environ) { c.ZooKeeper = readZooKeeper(s, c.Namespace) }},
	{"exhibitor", func(c *Config, s *document.Section, _ environ) { c.ZooKeeper = readExhibitor(s) }},
	{"embedetcd", func(c *Config, s *document.Section, _ environ) { c.EmbedEtcd = readEmbedEtcd(s, c) }},
	{"kubernetes", (*Config).readKubernetes},
}

// readStores reads the section of the store. At most one may be present.
func (c *Config) readStores(s *document.Section, env environ) {
	for _, name := range document.SortedKeys(refusedStores) {
		if s.Has(name) {
			s.Reader.Fail(s.At(name), refusedStores[name][0], refusedStores[name][1])
		}
	}
	first := ""
	for _, store := range storeReaders {
		switch {
		case !s.Has(store.section):
		case first != "":
			s.Reader.Fail(s.At(store.section), "a second DCS, beside "+first, "keep one of the two sections")
		default:
			first = store.section
			store.read(c, s.Sub(store.section), env)
		}
	}
}
