// Package demo is the command tanist demo: three agents with three PostgreSQL servers on this
// machine, on an etcd that the agents run themselves. In its scenario the cluster comes up, the
// leader's host is lost under write load, a standby takes over and explains why, the old leader
// returns as a standby, and a planned switchover follows.
//
// Everything lives in one folder below the temporary directory, which is removed at the end unless
// something failed or the user wants to keep it. Every process that the demo has started has ended
// when it returns.
package demo
