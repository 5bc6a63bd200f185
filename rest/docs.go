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

The agent uses the first row of the table that matches the request's path, and returns 503 if no row matches. For most
rows, the path only needs to *contain* the word, so even ~option httpchk OPTIONS/master~ (without the space) works in
haproxy.cfg. For a row that is marked *exact*, the word must be the whole path.

| path | 200 when | tags |
| --- | --- | --- |
`
	docsBetweenTables = `
If the column *tags* says yes, you can add ~?tag_NAME=VALUE~ to the path. The check then returns 200 only if the member
also has that tag. If you give several tags, all must match. The checks for synchronous, quorum and asynchronous
standbys depend on the DCS key ~/sync~, so they return 503 if the DCS has not responded for ~ttl~ seconds.

For ~/replica~, a standby must *follow the leader*. A standby does not follow the leader if its WAL has diverged, if
PostgreSQL has paused its replay until a restart, or if it has not been streaming for ~ttl~ seconds although the leader
is running. A standby that restores the leader's WAL from the archive follows the leader even without streaming.

A standby measures its lag from the last WAL position of the leader that it knows. If the standby is cut off from both
the DCS and the leader, that position no longer advances, and the standby seems to have no lag. It therefore passes a
check with ~?lag=~ until its WAL receiver gives up, after ~wal_receiver_timeout~ (60 s).

In Patroni, ~/primary~ returns 200 as long as the member holds the leader lock. In tanist, the agent must also have
confirmed that PostgreSQL accepts writes. So ~/primary~ returns 503 after the postmaster has exited, during crash
recovery or a promotion, and while a bootstrap still rejects clients. ~/primary~ keeps returning 200 if the server
serves its clients but rejects the agent, for example because all connections are in use or the agent's password was
changed. ~tanistctl explain~ and the agent's log report that situation.

## Everything else

The agent selects a request by the first component of its path, and ignores the rest of the path. A *guarded* request
must pass each access check that you have [configured](security.md#the-rest-api): the allowlist, the client certificate
and the password. If the cluster [uses ~tls.secret~](security.md#what-stays-readable), the requests that return the
contents of DCS keys are guarded too. For these read requests and for ~GET /route?drain~, a client may send the
credentials of the monitor user instead of the main password.

| request | guarded | response |
| --- | --- | --- |
`
	docsFooter = `
## Limits

Most read requests need no password, so the agent limits the resources that they can use. When the agent closes a
connection or refuses a stream because of such a limit, it logs a warning, at most once a minute.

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

When the REST API has reached its limit on connections, the agent makes room for a new connection by closing the oldest
one. A connection's age counts from the start of its last request, or from its opening if it has sent no request.
Connections with a stream or a guarded request are closed last. A new health check, or a poll from another member,
therefore always gets a connection. Only a flood can close that connection before the response is sent: it takes as
many new connections as a quarter of the limit. Use a firewall to stop such a flood.

Each router keeps one connection to the agent open, so the agent's limit on open files also limits the number of
routers. With a limit of 1024 files, an agent serves up to 256 routers. From about 16400 files on, it serves the maximum
of 4096. The agent raises its soft limit to the hard limit, which you set with ~LimitNOFILE~ in the systemd unit.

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
