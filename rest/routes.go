package rest

import "net/http"

// routeKey finds a route: the method and the first component of the path.
type routeKey struct{ method, name string }

// route is an endpoint that is not a health check.
type route struct {
	method, name string
	protection   protection
	description  string
	serve        func(h *Handler, w http.ResponseWriter, r *http.Request)
}

// protection says when the allow-list, client certificate and password are checked. Its value is
// what docs/reference/rest.md shows.
type protection string

const (
	open        protection = ""
	guarded     protection = "yes"
	returnsKeys protection = "with `tls.secret`" // see Access.GuardKeys
)

// routeTable lists the routes; docs/reference/rest.md shows it.
func routeTable() []route {
	table := []route{
		{"GET", "patroni", open,
			"Status of this node, on one fresh observation. " +
				"`?wait_lsn=X` answers when the position has reached X, or after one second. " +
				"With `?check_stream=1` a standby reconnects if it finds its stream stalled.",
			(*Handler).getPatroni},
		{"GET", "cluster", returnsKeys,
			"Members with roles, positions and lags, read from the store.",
			(*Handler).getCluster},
		{"GET", "history", returnsKeys,
			"Timeline switches: `[[timeline, position, reason, time, new leader], …]`.",
			(*Handler).getHistory},
		{"GET", "config", returnsKeys,
			"Dynamic configuration; 502 if there is none.",
			(*Handler).getConfig},
		{"PATCH", "config", guarded,
			"Merges the body into the dynamic configuration (null removes) and returns all of it, " +
				"once this member acts on it; 409 if somebody else changed it meanwhile, 503 if there is none.",
			(*Handler).patchConfig},
		{"PUT", "config", guarded,
			"Replaces the dynamic configuration, and answers once this member acts on it.",
			(*Handler).putConfig},
		{"GET", "metrics", open,
			"Metrics for Prometheus, under Patroni's names.",
			(*Handler).getMetrics},
		{"POST", "switchover", guarded,
			"Performs a planned change of leader: `{\"leader\":…, \"candidate\":…, \"scheduled_at\":…}`. " +
				"Answers when the new leader runs. " +
				"With `\"allow_slot_loss\":true` the candidate may lack logical slots of the leader. " +
				"If no candidate is fit (412), the header `X-Tanist-Reasons` has the reason for each, as JSON, " +
				"and `X-Tanist-Reason-Kinds` its kind. A candidate that is about to be ready is waited for, " +
				"for twice `handover_timeout` at most.",
			(*Handler).postSwitchover},
		{"POST", "failover", guarded,
			"Makes the candidate leader, even if there is no leader: `{\"candidate\":…}`. " +
				"Answers when the new leader runs. After `status unknown` the request stays in the store and decides " +
				"the next election, until `tanistctl flush CLUSTER switchover` withdraws it. Beside a leader in " +
				"failsafe mode, the agent withdraws it and says so.",
			(*Handler).postFailover},
		{"DELETE", "switchover", guarded,
			"Deletes a scheduled switchover; 404 if there is none, 409 from a leader that has begun it.",
			(*Handler).deleteSwitchover},
		{"GET", "failsafe", returnsKeys,
			"Members of failsafe mode as last read from the store; 502 if there are none.",
			(*Handler).getFailsafe},
		{"POST", "failsafe", guarded,
			"A leader asks to be accepted while the store is unreachable: " +
				"`{\"name\":…, \"conn_url\":…, \"api_url\":…, \"slots\":…}`. " +
				"200 and `Accepted` is a promise not to race for a ttl, which `X-Tanist-Promise` gives in " +
				"seconds; 500 refuses, 502 says that failsafe_mode is off.",
			(*Handler).postFailsafe},
		{"POST", "warm", guarded,
			"A leader that is about to hand over names pages for this standby's cache: " +
				"`{\"database\":…, \"files\":…}`. Answers after about a second with how far it has got, " +
				"or with 503 and the reason.",
			(*Handler).postWarm},
		{"POST", "reload", guarded,
			"Reads the agent's configuration file again, as SIGHUP does, " +
				"and waits as `GET /pending_restart` does. " +
				"202; 500 and the reason if a part of it cannot be used, " +
				"and the previous configuration stays in effect; 501 where the node's program has no such file.",
			(*Handler).postReload},
		{"POST", "reexec", guarded,
			"Moves the agent to the installed program; the server keeps running. " +
				"202 and that program's release when the move begins, 200 if the agent already runs it, " +
				"503 and the reason if it is refused; 501 where the node's program cannot do that.",
			(*Handler).postReexec},
		{"GET", "pending_restart", open,
			"Whether settings wait for a restart, once this member has read the store, applied what it found, " +
				"and observed its server: `{\"confirmed\":…, \"pending_restart_reason\":…}`. " +
				"If that takes over 5 s, `confirmed` is false, and `problem` says why.",
			(*Handler).getPendingRestart},
		{"POST", "restart", guarded,
			"Restarts PostgreSQL, if it matches the filters in the body: " +
				"`{\"role\":…, \"postgres_version\":…, \"restart_pending\":…, \"timeout\":…}` " +
				"(older than that version). It first waits as `GET /pending_restart` does. " +
				"Answers when it accepts connections again: 200, or 503 and the reason. " +
				"`\"schedule\"` is a time for later: 202, or 409 if there is one already.",
			(*Handler).postRestart},
		{"DELETE", "restart", guarded,
			"Withdraws the scheduled restart; 404 if there is none.",
			(*Handler).deleteRestart},
		{"POST", "reinitialize", guarded,
			"Discards the data of a standby and clones it again: `{\"force\":…, \"from_leader\":…}`. " +
				"`force` cancels the running task on the server. " +
				"200 when it has begun, 503 and the reason if it cannot begin; `/patroni` shows the progress.",
			(*Handler).postReinitialize},
		{"GET", "explain", open,
			"Why the node does what it does: the rule in force, its reason, the rules passed over and why; " +
				"with `absent=ask` also the result of probing members whose keys are gone from the store; " +
				"with `members=known` the `api_url` of each member, as last read from it.",
			(*Handler).getExplain},
		{"GET", "settings", guarded,
			"Explicitly set PostgreSQL parameters: `[{\"name\":…, \"runs\":…, \"runs_from\":…, \"configured\":…, " +
				"\"configured_from\":…, \"differs\":…, \"pending_restart\":…}, …]`. " +
				"Values that may hold a secret are not shown.",
			(*Handler).getSettings},
		{"GET", "doctor", guarded,
			"Makes this member's checks for `tanistctl doctor`, within 5 s: " +
				"`{\"checks\":[{\"name\":…, \"peer\":…, \"outcome\":…, \"findings\":…}, …], …}`. " +
				"`?only=replication` tries only its logins for replication, and `?only=access` nothing. " +
				"`?only=source` compares its WAL position with that of `standby_cluster.host`.",
			(*Handler).getDoctor},
		{"GET", "route", open,
			"A stream of JSON lines for [routers](applications.md#writing-a-router), at once, at each change " +
				"and every second: `{\"state\":…, \"timeline\":…, \"conn_url\":…, \"members\":…, …}`. " +
				"The state is `primary`, `draining` or `none`. With `?drain=NAME`, which is guarded like a POST, " +
				"a planned stop of the primary waits until the request is closed, or for `tanist.drain_timeout`.",
			(*Handler).getRoute},
		{"GET", "events", open,
			"The last changed decisions, newest last.",
			(*Handler).getEvents},
		{"GET", "ui", open,
			"The [status page](operations.md#the-status-page), for a browser. " +
				"It reads `/ui/data`, whose JSON may change with each release.",
			(*Handler).getUI},
	}
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodOptions} {
		table = append(table,
			route{method, "liveness", open,
				"200 while the agent's loop runs. The answer is a status line; " +
					"to GET it adds `X-Tanist-Start`, the random id of the run.",
				(*Handler).serveLiveness},
			route{method, "readiness", open,
				"200 for the leader, and for a standby that streams and lags less than `lag` " +
					"(default: maximum_lag_on_failover), by what it applied, or wrote with `mode=write`. " +
					"A standby gets 503 while the store answers but refuses it a session.",
				(*Handler).serveReadiness})
	}
	return table
}
