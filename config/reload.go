package config

import (
	"reflect"
	"strconv"
)

// withoutPasswords returns a without the passwords, which a running agent can reload.
func (a Authentication) withoutPasswords() Authentication {
	a.Superuser.Password, a.Replication.Password, a.Rewind.Password = "", "", ""
	return a
}

// listen is what postgresql.listen stands for.
func (p PostgreSQL) listen() string { return p.ListenAddresses() + ":" + strconv.Itoa(p.ListenPort) }

// RestartNeeded lists the keys that differ between c and next and that a running agent cannot
// change. next is the same configuration, read again. The agent keeps the old values until it is
// restarted.
func (c *Config) RestartNeeded(next *Config) []string {
	var keys []string
	log := [2]Log{c.Log, next.Log}
	pg := [2]PostgreSQL{c.PostgreSQL, next.PostgreSQL}
	api := [2]RestAPI{c.RestAPI, next.RestAPI}
	for _, k := range []struct {
		name     string
		old, new any
	}{
		{"name", c.Name, next.Name},
		{"scope", c.Scope, next.Scope},
		{"namespace", c.Namespace, next.Namespace},
		{"tls", c.TLS, next.TLS},
		{"etcd3", c.Etcd3.withoutReloadable(), next.Etcd3.withoutReloadable()},
		{"consul", c.Consul.withoutReloadable(), next.Consul.withoutReloadable()},
		{"zookeeper", c.ZooKeeper, next.ZooKeeper},
		{"embedetcd", c.EmbedEtcd.withoutInitialState(), next.EmbedEtcd.withoutInitialState()},
		{"kubernetes", c.Kubernetes, next.Kubernetes},
		{"watchdog.device", c.Watchdog.Device, next.Watchdog.Device},
		{"watchdog.driver", c.Watchdog.Driver, next.Watchdog.Driver},
		{"log.type", log[0].Type, log[1].Type},
		{"log.format", []any{log[0].Format, log[0].FormatFields}, []any{log[1].Format, log[1].FormatFields}},
		{"log.dateformat", log[0].DateFormat, log[1].DateFormat},
		{"log.static_fields", log[0].StaticFields, log[1].StaticFields},
		{"log.dir", log[0].Dir, log[1].Dir},
		{"log.file_num", log[0].FileNum, log[1].FileNum},
		{"log.file_size", log[0].FileSize, log[1].FileSize},
		{"log.mode", log[0].Mode, log[1].Mode},
		{"restapi.listen", api[0].Listen, api[1].Listen},
		{"restapi.connect_address", api[0].ConnectAddress, api[1].ConnectAddress},
		{"restapi.certfile", api[0].Scheme(), api[1].Scheme()}, // the scheme is part of the published URL
		{"postgresql.listen", pg[0].listen(), pg[1].listen()},
		{"postgresql.data_dir", pg[0].DataDir, pg[1].DataDir},
		{"postgresql.bin_dir", pg[0].BinDir, pg[1].BinDir},
		{"postgresql.config_dir", pg[0].ConfigDir, pg[1].ConfigDir},
		{"postgresql.pgpass", pg[0].PgPass, pg[1].PgPass},
		{"postgresql.connect_address", pg[0].ConnectAddress, pg[1].ConnectAddress},
		{"postgresql.proxy_address", pg[0].ProxyAddress, pg[1].ProxyAddress},
		{"postgresql.database", pg[0].Database, pg[1].Database},
		{"postgresql.bin_name", pg[0].BinName, pg[1].BinName},
		{"postgresql.config_base_name", pg[0].ConfigBaseName, pg[1].ConfigBaseName},
		{"postgresql.custom_conf", pg[0].CustomConf, pg[1].CustomConf},
		{"postgresql.krbsrvname", pg[0].KrbSrvName, pg[1].KrbSrvName},
		{"postgresql.use_unix_socket", pg[0].UseUnixSocket, pg[1].UseUnixSocket},
		{"postgresql.use_unix_socket_repl", pg[0].UseUnixSocketRepl, pg[1].UseUnixSocketRepl},
		{"postgresql.authentication", pg[0].Authentication.withoutPasswords(), pg[1].Authentication.withoutPasswords()},
	} {
		if !reflect.DeepEqual(k.old, k.new) {
			keys = append(keys, k.name)
		}
	}
	return keys
}
