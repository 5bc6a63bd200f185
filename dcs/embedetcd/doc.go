// Package embedetcd runs a member of an etcd cluster inside this process, so that three agents need
// no separate store, and a third machine without PostgreSQL can be the one that makes a majority.
//
//	member, err := embedetcd.Start(ctx, embedetcd.Config{
//		Name: "node1", DataDir: "/var/lib/tanist/etcd",
//		ClientURLs: []string{"http://10.0.0.1:2379"},
//		PeerURLs:   []string{"http://10.0.0.1:2380"},
//		InitialCluster: []embedetcd.Peer{
//			{"node1", "http://10.0.0.1:2380"},
//			{"node2", "http://10.0.0.2:2380"},
//			{"node3", "http://10.0.0.3:2380"},
//		},
//	})
//	defer member.Stop(ctx)
//
// The member is an ordinary etcd 3.7: etcdctl works on it, and dcs/etcd3 talks to it as to any
// other, over its client address. This package is not a dcs.Backend.
//
// # What it promises, and what it does not
//
// Start returns when the member is running. It serves requests once a majority of the cluster runs
// too (WaitReady). A member that cannot continue (a broken disk, damaged files) stops: Done closes
// and Err returns the reason. Unlike a stand-alone etcd it does not end the process, because the
// local PostgreSQL may be the primary, and gets its authority from the majority of the other
// members. But etcd may keep its locks and ports after such an error, until the process exits. So
// package agent/patroni and the command tanist run the member in a child process. If the disk
// hangs, Start and Stop return when their context ends, and nothing else blocks.
//
// A member allocates disk space ahead, and keeps running when others fill its file system. That
// does not work on a copy-on-write file system, such as ZFS or Btrfs.
//
// Clusters of one or two voters survive no failure. Three survive one, and five survive two. With
// Config.AvoidTwoVoters, a cluster of two members survives the loss of the one that is a learner.
//
// # Bootstrapping, joining, replacing
//
// A member with an empty data directory queries the other members of InitialCluster. If one of them
// runs, it joins that cluster under a new identity, without a vote until it has caught up. An
// identity that the cluster knows at its address is removed first, because its data is lost. If all
// of them reply that they are empty too, they bootstrap a cluster. Otherwise it waits. So the first
// start needs all members, and a member whose disk was lost is replaced by starting it again. An
// identity never runs on two disks.
//
// With a MembersFile, the same holds for members that were added since InitialCluster was written:
// the member joins them if they run, and takes part in no bootstrap until they have replied that
// they are empty.
//
// With Config.Existing a member never bootstraps, except once after [PermitBootstrap]. A cluster
// that begins so needs no change of any configuration later. Members join one at a time, and a
// learner that does not answer is removed when it keeps another one out.
//
// A member with data resumes. If it was removed meanwhile, it does not start, and reports that.
// Nor does it start at another peer address, until an operator confirms that: see [ErrMoved].
//
// # A lost majority
//
// [Server.Recover] lets one survivor continue alone, even a learner. A member that it has dropped
// finds that out at its next start, sets its data aside, and joins.
//
// # From http to https
//
// Give one member after the other https addresses with the same hosts and ports, and restart it. It
// accepts both protocols until all members reach each other with TLS. Then one after the other ends
// with [ErrConverted], and refuses plain text from its next start on.
//
// # Connections
//
// Clients may hold an eighth of the process's limit of files, and so may members, each at most
// 8192. One more closes the connection that was unused for longest, of the host with the most.
//
// etcd obeys HTTP_PROXY and HTTPS_PROXY, so a program that calls Start must have all members in
// NO_PROXY. Start logs a warning otherwise. Package agent/patroni needs no such setting.
//
// # Maintenance
//
// Old versions of keys are dropped (CompactAfter, CompactKeep), and each member checks its database
// every minute (Tidy). A file that is mostly free space is defragmented, one member at a time. A
// database that has reached its quota is compacted, and accepts writes again when all members have
// free space.
//
// # Members far apart
//
// Heartbeat should be at least the longest round trip, and Election at least ten heartbeats. For
// members 50 to 100 ms apart (a round trip of 100 to 200 ms), use 200 ms and 2 s. Sessions of 5 s
// or more then stay alive (TestDistantMembers). Use the same values on all members.
//
// The data directory is etcd's own and must not lie inside PostgreSQL's, which a clone replaces.
package embedetcd
