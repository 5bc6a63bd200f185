// Package config reads the configuration of an agent or a tool: Patroni's YAML file and its
// PATRONI_* variables, and the dynamic configuration that the members of a cluster share through
// the store.
//
// # Two kinds of settings
//
// The local file belongs to one member: addresses, paths, passwords, tags. [Load] turns it into a
// [Config], which stays as it is until the file is read again. The dynamic configuration belongs to
// the cluster: one JSON document in the store that an operator changes with tanistctl edit-config
// or PATCH /config. [Config.Dynamic] merges it with the local file into an ha.Settings, each time
// it changes. The types differ, so that a setting of the cluster cannot be taken from a file by
// mistake.
//
// # Precedence
//
//  1. A file, or the *.yml and *.yaml of a directory in byte order of their names, each merged onto
//     those before it.
//  2. The environment on top. It wins over files. Without a file PATRONI_CONFIGURATION, a whole
//     YAML document, is used alone; without that the PATRONI_* variables alone, which suffice for
//     the store, the REST API and the roles.
//  3. What is in force is: defaults, then the dynamic configuration, then the local file's section
//     postgresql. A local key replaces the dynamic one as a whole; only parameters are merged, name
//     by name.
//
// Three kinds of keys are ignored in the wrong place. ttl, loop_wait, retry_timeout and similar
// keys belong to the cluster, and have no effect in the local file. Nor do the parameters
// that all members must agree on, such as max_connections and wal_level (see
// postgres.ControlledParameters). listen, data_dir, authentication and a member's other own keys
// have no effect in the dynamic configuration. bootstrap.dcs is used only as the dynamic
// configuration of a cluster that does not exist yet.
//
// Merging follows Patroni: null removes a key, a mapping is merged into a mapping, and any other
// value replaces the old one. [Patch] does the same to the JSON document and keeps the order of its
// keys, because tools compare its text.
//
// # YAML as Patroni reads it
//
// That is YAML 1.1: on, off, yes and no are booleans, 010 is 8, 1:30 is 90 (which draws a warning).
// Passwords of digits belong in quotes.
//
// # Error reporting
//
// All problems are reported at once, as "FILE:LINE: key: what is wrong; what to do". An unknown key
// causes a warning, which names the nearest known key or the place where the key would have an
// effect. Timeouts of the cluster that do not fit together are adjusted and reported. A dynamic
// value never ends an agent. Settings that this release does not honour are listed in
// Settings.Notices: "log.loggers is set and NOT honoured".
//
// # Beyond Patroni
//
//   - tls: a secret from which the members derive their certificates; see [TLS].
//   - embedetcd: an etcd member inside the agent; see [EmbedEtcd]. In the environment
//     PATRONI_EMBEDETCD_*.
//   - tanist: a section of the dynamic configuration; docs/reference/keys.md describes its keys.
//   - bootstrap.users is honoured, which Patroni 4 dropped.
package config
