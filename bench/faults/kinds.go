//go:build linux

package faults

import (
	"slices"
	"time"
)

// kind is one kind of fault. What it hits, and for how long, is drawn by plan.
type kind struct {
	name  string
	how   string // what is done
	heals string // what ends it
	hits  part
	// lasts are the ranges that its length is drawn from: as a rule one that nobody should notice,
	// and one beyond the ttl. nil: it is over at once.
	lasts []span
	// loses is the sentence of docs/guarantees.md that allows the loss of acknowledged rows; "":
	// none may be lost.
	loses string
	root  bool // needs network namespaces
	begin act
	end   act // nil: there is nothing to undo
}

// part of a cluster.
type part string

const (
	agents      part = "agents"
	guards      part = "guards"
	postmasters part = "postmasters"
	backends    part = "backends"
	hosts       part = "hosts"
	networks    part = "networks"
	clients     part = "clients"
	stores      part = "store members"
	commands    part = "commands"
	data        part = "data directories"
)

// span is a range of lengths.
type span struct{ from, to time.Duration }

// The ttl of the clusters is 5 s.
var (
	short = span{0, 2 * time.Second}
	long  = span{6 * time.Second, 9 * time.Second}
)

// document is what the sentences below are quoted from.
const document = "docs/guarantees.md"

// lostPrimary allows the loss of rows that a primary had acknowledged just before it was lost.
const lostPrimary = "A primary that is lost takes with it what no standby had received."

// kinds are all kinds of faults.
var kinds = []kind{
	{name: "agent-killed", hits: agents, lasts: []span{short, long}, how: "SIGKILL to the agent, and only to it", heals: "the agent is started again",
		begin: killAgent, end: startAgent},
	{name: "agent-frozen", hits: agents, lasts: []span{short, long}, how: "SIGSTOP to the agent, and only to it", heals: "SIGCONT",
		begin: freezeAgent, end: thawAgent},
	{name: "guard-killed", hits: guards, how: "SIGKILL to the guards of a server", heals: "the agent starts others", begin: killGuards},
	{name: "guard-frozen", hits: guards, lasts: []span{short, long}, how: "SIGSTOP to the guards of a server", heals: "SIGCONT",
		begin: freezeGuards, end: thawGuards},
	{name: "postmaster-killed", hits: postmasters, how: "SIGKILL to the postmaster, and only to it", heals: "the agent starts the server again", begin: killPostmaster},
	{name: "backend-killed", hits: backends, how: "SIGKILL to any one process of the server but its postmaster", heals: "PostgreSQL starts anew by itself", begin: killBackend},
	{name: "host-killed", hits: hosts, lasts: []span{short, long}, loses: lostPrimary, how: "SIGKILL to all processes of a host at once", heals: "the agent is started again",
		begin: killHost, end: startAgent},
	{name: "host-cut", hits: hosts, lasts: []span{short, long}, loses: lostPrimary, root: true, how: "a host vanishes from the network, its processes and a client on it live on",
		heals: "the network is back", begin: cutHost, end: joinHost},
	{name: "members-cut", hits: networks, lasts: []span{short, long}, loses: lostPrimary, root: true,
		how: "packets between a host and the other members vanish, all or those of one direction", heals: "the network is back", begin: cutMembers, end: joinMembers},
	{
		name: "link-cut", hits: networks, lasts: []span{short, long}, loses: lostPrimary, root: true,
		how:   "packets between two members vanish, all or those of one direction",
		heals: "the network is back", begin: cutLink, end: joinLink,
	},
	{
		name: "replay-lags", hits: postmasters, lasts: []span{short, long},
		how:   "a standby's replay is paused while the leader writes much WAL",
		heals: "its server crashes, and replays that WAL after the start", begin: lagReplay, end: crashLagging,
	},
	{
		name: "voter-replays", hits: networks, lasts: []span{long}, loses: lostPrimary, root: true,
		how:   "the leader's host is killed; the only standby with all its WAL crashes, and has much to replay",
		heals: "the agent is started again", begin: loseLeaderDuringReplay, end: returnLeader,
	},
	{name: "store-cut", hits: networks, lasts: []span{short, long}, root: true,
		how: "packets between a host and the place of store and clients vanish, all or those of one direction", heals: "the network is back", begin: cutStore, end: joinStore},
	{name: "store-killed", hits: stores, lasts: []span{short, long}, how: "SIGKILL to one member of the store, or to all", heals: "they are started again",
		begin: killStore, end: startStore},
	{name: "store-frozen", hits: stores, lasts: []span{short, long}, how: "SIGSTOP to one member of the store, or to all", heals: "SIGCONT",
		begin: freezeStore, end: thawStore},
	{name: "switchover", hits: commands, how: "POST /switchover to another member, or to any", heals: "it is done or refused", begin: switchOver},
	{name: "failover", hits: commands, how: "POST /failover to another member", heals: "it is done or refused", begin: failOver},
	{name: "setting", hits: commands, how: "PATCH /config, and SIGHUP to the agent", heals: "it is in force", begin: changeSetting},
	{name: "server-restart", hits: commands, how: "POST /restart to a member", heals: "it is done or refused", begin: restartServer},
	{name: "clients-cancelled", hits: clients, lasts: []span{short}, how: "pg_cancel_backend for all clients of a server, again and again", heals: "nobody does it any more",
		begin: cancelClients, end: noMore},
	{name: "clients-terminated", hits: clients, lasts: []span{short}, how: "pg_terminate_backend for all clients of a server, again and again",
		heals: "nobody does it any more", begin: terminateClients, end: noMore},
	{name: "service-restart", hits: commands, how: "SIGTERM to the agent, as `systemctl restart` does", heals: "the agent is started again when it has ended",
		begin: stopAgent, end: startAgent},
	{name: "data-wiped", hits: data, lasts: []span{short, long}, loses: lostPrimary, how: "all processes of a host are killed, and its data directory is removed",
		heals: "the agent is started again", begin: wipeData, end: startAgent},
}

// kindOf finds a kind by its name; the plan has no other names.
func kindOf(name string) kind {
	return kinds[slices.IndexFunc(kinds, func(k kind) bool { return k.name == name })]
}

// together reports whether a round may have both: two hands on the store at once would be one
// fault, as it is away until both let go; and who loses a disk while nobody else has the rows, or
// two disks, has lost what no cluster can keep.
func together(a, b kind) bool {
	last := []part{data, networks}
	return !(a.hits == stores && b.hits == stores) && !(a.hits == data && slices.Contains(last, b.hits)) && !(b.hits == data && slices.Contains(last, a.hits))
}

// apart reports whether two faults may not hit the same node. An agent and its guard, both away
// while the server lives on, are outside of what is promised (assumption A4); an agent and its
// server, both away, are a host that is lost, and there is a kind for that.
func apart(a, b kind) bool {
	other := []part{guards, postmasters}
	return a.hits == agents && slices.Contains(other, b.hits) || b.hits == agents && slices.Contains(other, a.hits)
}
