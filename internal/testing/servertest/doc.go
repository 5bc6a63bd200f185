// Package servertest runs real etcd, Consul and ZooKeeper servers for tests. Each server is a
// [Process] on free ports of 127.0.0.1, keeps its data in a temporary folder, and ends with the
// test. Package launcher finds and configures the programs.
package servertest
