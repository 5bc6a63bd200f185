// Package operate does what tanistctl does, for programs: it shows, checks and changes clusters
// that tanist or Patroni runs. The command is built on it.
//
// A [Fleet] is the clusters of one namespace in a store, and a [Cluster] is a handle for one of
// them. Both are cheap, safe for concurrent use, and share the store's connection:
//
//	fleet := operate.New(store, operate.Options{})
//	cluster := fleet.Cluster("batman")
//	overview, err := cluster.Overview(ctx)
//	err = cluster.Restart(ctx, operate.RestartOptions{Pending: true, Rolling: true})
//
// The package links no DCS client. Package operate/clusterfile opens a cluster from its
// configuration file, and ha/nodetest provides one for unit tests.
//
// # Operations
//
// An operation reads the store anew, checks what it can, acts, and returns when its work is done.
// The next call may follow at once. It tells how far it is through the function Progress of its
// options, which may be nil. Warnings go only there: the package never prints, prompts or exits.
//
// A call ends with its context, and then returns an error that wraps the context's. What a member
// has accepted by then goes on.
//
// # Errors
//
// A [*Refusal] means that nothing was changed, and says why. A [*MembersError] names the members on
// which an operation has failed, and those that it has not tried. After any other error the
// outcome may be unknown. [Hint] returns advice for an operator. Texts are those of tanistctl, and
// may name its flags: --rolling is the option Rolling.
package operate
