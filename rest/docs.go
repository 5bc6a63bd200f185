package rest

import (
	"fmt"
	"strings"
)

// The prose of docs/reference/rest.md. A raw string cannot hold a backtick, so ~ stands for one.
const (
	docsIntro = `# The REST API

Each agent serves HTTP on ~restapi.listen~, with Patroni's paths. Load balancers use the health checks.
Operators, tools and the other members use the remaining requests.

    curl -i http://10.0.0.1:8008/primary    # 200 on the primary, 503 on the others
    curl http://10.0.0.1:8008/patroni       # this member's role, position and standbys

See also [security](security.md#the-rest-api), the list of [metrics](metrics.md), and
[how ~GET /events~ differs from ~tanistctl events~](operations.md#why-did-it-do-that).

## Health checks

A health check responds to GET, HEAD and OPTIONS with 200 or 503. GET also returns the JSON document of ~/patroni~,
while HEAD and OPTIONS return only a status line. A check sends no request to PostgreSQL or to the DCS, so it stays
fast when those are slow.

The first matching row applies, and a path that matches none gets 503. Most paths only need to *contain* the word, so
~option httpchk OPTIONS/master~ (without the space) works in haproxy.cfg. Those marked *exact* must be the whole path.

| path | 200 when | tags |
| --- | --- | --- |
`
	docsBetweenTables = `
Where *tags* says yes, ~?tag_NAME=VALUE~ also requires the member to have that tag. If you give several tags, all must
match. The sync, quorum and async checks also require that the DCS has responded within the last ~ttl~ seconds.

A standby *follows the leader* unless it has diverged, its replay is paused until a restart, or it has not been
streaming for ~ttl~ seconds although the leader is running. A standby that restores the leader's WAL from the archive
does not have to stream.

The lag is measured from the leader's last position that the member knows. A standby that is cut off from both the DCS
and the leader therefore passes ~?lag=~ until its WAL receiver gives up, after ~wal_receiver_timeout~ (60 s).

~/primary~ is stricter than Patroni's, which returns 200 as long as the member holds the leader lock. tanist must also
have confirmed that PostgreSQL accepts writes. So it returns 503 after the postmaster has exited, during crash recovery
or a promotion, and while a bootstrap still rejects clients. It keeps returning 200 if the server accepts clients but
rejects the agent, for example because all connections are in use or the agent's password was changed. ~explain~ and
the agent's log report that situation.

## Everything else

Only the first component of the path matters. Guarded requests must come from an address on the allowlist, and must
have a client certificate and a password, as far as these are [configured](security.md#the-rest-api). If the cluster
[uses ~tls.secret~](security.md#what-stays-readable), requests that return DCS keys are guarded too. Those
requests and ~GET /route?drain~ also accept the credentials of the monitor user.

| request | guarded | response |
| --- | --- | --- |
`
	docsFooter = `
## Limits

Read requests need no password, so the agent limits the resources that they can use. When it closes a connection or
refuses a stream for that reason, it logs a warning, at most once a minute.

| what | limit | when the limit is reached |
| --- | --- | --- |
| connections | half of the agent's limit on open files, and at most 8192 | The oldest connection is closed. |
| streams of ~/route?drain=NAME~ | half of the connections | 503 at once |
| other streams of ~/route~ | a quarter of the connections | 503 at once |
| ~/patroni~ | 32 at a time | The request is queued. After 500 ms it gets the last known status. |
| ~/patroni?wait_lsn=X~ | 32 at a time | The request is treated as a plain ~/patroni~. |
| ~/cluster~, ~/history~, ~GET /config~ | 16 at a time | The request is queued for up to ~retry_timeout~. |
| ~/explain?absent=ask~ | 16 at a time | The absent members are not probed. |
| ~/doctor~, if it connects to PostgreSQL | 4 of a kind at a time | Full reports share one run. Others are queued. |

A connection's age counts from the start of its last request, or from its opening if it has sent none. Streams and
guarded requests are closed last. A new health check, or a poll from another member, therefore always gets a
connection. It loses that connection only if, before its response is sent, so many new connections arrive that they
amount to a quarter of the limit. Only a firewall can stop such a flood.

The agent raises its soft limit on open files to the hard limit, which ~LimitNOFILE~ sets. With a limit of 1024 files it
serves up to 256 routers. From about 16400 files on, it serves up to 4096.

<!-- Generated from the tables in package rest: go test ./rest -run TestDocs -update -->
`
)

// renderDocs renders docs/reference/rest.md from the tables of health checks and routes.
func renderDocs() string {
	var b strings.Builder
	b.WriteString(withBackticks(docsIntro))
	for _, e := range healthTable() {
		paths := "`" + strings.Join(e.paths, "`, `") + "`"
		if e.exact {
			paths += " (exact)"
		}
		if len(e.without) > 0 {
			paths += ", without `" + strings.Join(e.without, "` and `") + "`"
		}
		tags := ""
		if e.matchTags {
			tags = "yes"
		}
		fmt.Fprintf(&b, "| %s | %s | %s |\n", paths, e.description, tags)
	}
	b.WriteString(withBackticks(docsBetweenTables))
	var details strings.Builder // what follows the first sentence would make the table unreadable
	for _, r := range routeTable() {
		summary, more, cut := strings.Cut(r.description, ". ")
		if cut {
			summary += "."
			fmt.Fprintf(&details, "* `%s /%s`: %s\n", r.method, r.name, more)
		}
		fmt.Fprintf(&b, "| `%s /%s` | %s | %s |\n", r.method, r.name, r.protection, summary)
	}
	b.WriteString("\n### Details\n\n" + details.String())
	b.WriteString(withBackticks(docsFooter))
	return b.String()
}

func withBackticks(text string) string { return strings.ReplaceAll(text, "~", "`") }
