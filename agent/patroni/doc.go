// Package patroni runs a member from a Patroni configuration file, with the DCS that the file
// names. The command tanist adds only flags, signals and systemd.
//
//	func main() {
//		patroni.Main() // first: this program is its own guard
//		from := config.Options{Path: "/etc/patroni/patroni.yml", Environ: os.Environ()}
//		s, err := patroni.NewService(patroni.Config{From: from}, patroni.ServiceOptions{})
//		// ...
//		err = s.Run(ctx)
//	}
//
// [Init] and [Join] write the file of a new member. [New] creates only the agent of a [Service].
//
// # What the import adds
//
// The package links the YAML parser, the clients for every DCS, and an etcd server. A program with
// an external DCS can use package agent, which links none of them.
//
// An embedded etcd runs in a child process of the same binary. That process never reaches main, but
// runs the init functions of some other packages.
//
// The init functions of etcd and its dependencies register /debug/pprof and other handlers on
// http.DefaultServeMux, and etcd's metrics in the default Prometheus registry, where they never
// change. tanist cannot prevent that, and the agent serves neither. Use your own mux and registry.
package patroni
