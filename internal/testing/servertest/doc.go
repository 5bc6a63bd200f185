// Package servertest runs real servers of other projects for tests: Etcd, Consul, ZooKeeper, each
// in processes of its own on free ports of 127.0.0.1, with its data in a temporary folder, ended
// with the test. What they have in common is a Process.
//
// ZooKeeper is that of Debian's packages zookeeper and default-jre-headless, etcd of etcd-server;
// no service is started. Consul is the program that "make tools" builds.
package servertest
