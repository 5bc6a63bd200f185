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

A health check answers GET, HEAD and OPTIONS with 200 or 503. GET adds the document of ~/patroni~, while HEAD and
OPTIONS get only a status line. A check sends no request to PostgreSQL or the store, so it is fast when they are slow.

The first matching row applies, and a path that matches none gets 503. Most paths only need to *contain* the word, so
~option httpchk OPTIONS/master~ (without the space) works in haproxy.cfg. Those marked *exact* must be the whole path.

| path | 200 when | tags |
| --- | --- | --- |
`
	docsBetweenTables = `
Where *tags* says yes, ~?tag_NAME=VALUE~ requires a tag of the node. If you give several, all must match. The rows with
sync, quorum and async also require that the store has answered within the last ttl.

~/primary~ is stricter than Patroni's, which answers 200 as long as the leader key is held. Here the server must also be
known to accept writes. So the answer is 503 after the postmaster has exited, during crash recovery or a promotion, and
while a bootstrap keeps clients out. The answer does not change if a server admits clients but not the agent, because
all connections are taken or the agent's password was changed. ~explain~ and the agent's log report that.

## Everything else

Only the first component of the path counts. Guarded requests need an address on the allowlist, a client certificate
and a password, where those are [configured](security.md#the-rest-api). In a
[closed cluster](security.md#what-stays-readable), so do those that return keys of the store.

| request | guarded | answer |
| --- | --- | --- |
`
	docsFooter = `
## Limits

Readers need no password, so the agent bounds what they can take from it. It logs a warning, at most once a minute,
when it closes a connection or refuses a stream.

| what | limit | beyond it |
| --- | --- | --- |
| connections | half of the agent's limit of open files, and at most 8192 | The oldest is closed. |
| streams of ~/route?drain=NAME~ | half of the connections | 503 at once |
| other streams of ~/route~ | a quarter of the connections | 503 at once |
| ~/patroni~ | 32 at a time | It waits its turn. After 500 ms it gets the last observation. |
| ~/patroni?wait_lsn=X~ | 32 at a time | It is answered as ~/patroni~. |
| ~/cluster~, ~/history~, ~GET /config~ | 16 at a time | It waits its turn, within ~retry_timeout~. |
| ~/explain?absent=ask~ | 16 at a time | The absent members are not probed. |

The oldest connection is the one whose last request began first, or that has been silent since. Streams and guarded
requests are closed last. So a new health check, or the poll of a member, always gets a connection. It loses that only
if a quarter of the limit in new connections arrives before its answer. Only a firewall stops such a flood.

The agent raises its soft limit of files to the hard one, which ~LimitNOFILE~ sets. With 1024 files it serves 256
routers; from about 16400 on, 4096.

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
