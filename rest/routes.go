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
	byToken     protection = "yes, with a token instead of the password"
)

// privilege is what a request needs when its protection applies.
func (rt route) privilege() privilege {
	switch {
	case rt.protection == returnsKeys:
		return toMonitor
	case rt.protection == byToken:
		return toJoin
	case rt.name == "failsafe":
		return toAskFailsafe
	}
	return toCommand
}

// routeTable lists the routes; docs/reference/rest.md shows it.
func routeTable() []route {
	table := []route{
		{"GET", "patroni", open,
			"The status of this member, from a fresh query of its server. `?wait_lsn=X` responds when the WAL " +
				"position has reached X, or after one second. With `?check_stream=1`, a standby reconnects if its " +
				"replication connection has stalled.",
			(*Handler).getPatroni},
		{"GET", "cluster", returnsKeys,
			"The members with their roles, WAL positions and lag, read from the DCS.",
			(*Handler).getCluster},
		{"GET", "history", returnsKeys,
			"Timeline switches: `[[timeline, position, reason, time, new leader], …]`.",
			(*Handler).getHistory},
		{"GET", "config", returnsKeys,
			"Dynamic configuration; 502 if there is none.",
			(*Handler).getConfig},
		{"PATCH", "config", guarded,
			"Merges the body into the dynamic configuration (null removes a key), and returns the whole " +
				"configuration once this member has applied it; 400 if it is invalid or locks a member out, 409 " +
				"after a concurrent change, 503 if there is no configuration.",
			(*Handler).patchConfig},
		{"PUT", "config", guarded,
			"Replaces the dynamic configuration, and responds once this member has applied it.",
			(*Handler).putConfig},
		{"GET", "metrics", open,
			"Metrics for Prometheus, under Patroni's names.",
			(*Handler).getMetrics},
		{"GET", "targets", open,
			"The members, for [Prometheus's HTTP service discovery](../monitoring.md#alerts-with-prometheus), with " +
				"the labels `__meta_tanist_scope` and `__meta_tanist_name`. A member that is down stays in the list " +
				"until you remove it from the cluster. During a DCS outage, the agent returns the last list that it " +
				"knows, or 503 if it has never read a member from the DCS.",
			(*Handler).getTargets},
		{"POST", "switchover", guarded,
			"Performs a switchover: `{\"leader\":…, \"candidate\":…, \"scheduled_at\":…}`. The agent responds " +
				"when the new leader is running. With `\"site\":…` instead of a candidate, the agent chooses a " +
				"member of that site when it receives the request, even if the switchover is scheduled for later. " +
				"An agent of a release before 0.5.0 ignores `site`. " +
				"With `\"allow_slot_loss\":true`, the candidate may be missing logical slots of " +
				"the leader. If no candidate is eligible (412), the header `X-Tanist-Reasons` has the reason for " +
				"each member as JSON, and `X-Tanist-Reason-Kinds` has the kind of each reason. If a candidate is " +
				"about to become ready, the request waits for up to twice `handover_timeout`. If the leader " +
				"fails meanwhile and a failover replaces it, the status is 503, although there is a new leader. " +
				"If a competing request is written to the DCS first, the status is 409, and yours has had no effect.",
			(*Handler).postSwitchover},
		{"POST", "failover", guarded,
			"Promotes the candidate, even if the cluster has no leader: `{\"candidate\":…}`. It responds when the " +
				"new leader is running. If the response is `status unknown`, the request stays in the DCS and " +
				"decides the next election. Such a pending request expires after ten times `ttl`, or you can cancel " +
				"it with `tanistctl flush CLUSTER switchover`. If a leader may still be running in failsafe mode, " +
				"the request is refused and withdrawn. " +
				"With `\"assume_stopped\":\"NAME,…\"`, you assert that [the named members are " +
				"down](failsafe.md#a-listed-member-is-lost).",
			(*Handler).postFailover},
		{"DELETE", "switchover", guarded,
			"Cancels a scheduled switchover; 404 if there is none, 409 if the leader has already started it.",
			(*Handler).deleteSwitchover},
		{"GET", "failsafe", returnsKeys,
			"The members in `/failsafe`, as last read from the DCS; 502 if there are none.",
			(*Handler).getFailsafe},
		{"POST", "failsafe", guarded,
			"Sent by a leader that cannot reach the DCS, to ask whether it may remain the primary: `{\"name\":…, " +
				"\"conn_url\":…, \"api_url\":…, \"slots\":…}`. 200 with `Accepted` is a promise to stay out of " +
				"elections for `ttl` seconds; the header `X-Tanist-Promise` has that duration. 500 is a refusal, " +
				"and 502 means that `failsafe_mode` is off.",
			(*Handler).postFailsafe},
		{"POST", "warm", guarded,
			"Sent by a leader that is about to hand over, with the pages that this standby should load into its " +
				"cache: `{\"database\":…, \"files\":…}`. It responds after about a second with its progress, or " +
				"with 503 and the reason.",
			(*Handler).postWarm},
		{"POST", "wal", guarded,
			"Sent by a leader whose server is down, to make this standby fetch its missing WAL from the leader's " +
				"agent. The standby responds when it has replayed that WAL, or with 503 and the reason.",
			(*Handler).postWAL},
		{"GET", "wal", guarded,
			"The WAL that a standby fetches after `POST /wal`; 409 without the token that the leader sent in that " +
				"request.",
			(*Handler).getWAL},
		{"POST", "reload", guarded,
			"Rereads the agent's configuration file, as SIGHUP does, and then waits as `GET /pending_restart` does. " +
				"It returns 202. If part of the file is invalid, it returns 500 with the reason, and the previous " +
				"configuration stays in effect. An embedding program that has no such file returns 501.",
			(*Handler).postReload},
		{"POST", "reexec", guarded,
			"Switches the agent to the installed binary, while PostgreSQL keeps running. It returns 202 with that " +
				"binary's release when the switch begins, 200 if the agent already runs that binary, and 503 with " +
				"the reason if it refuses. An embedding program that does not support this returns 501.",
			(*Handler).postReexec},
		{"POST", "join", byToken,
			"Exchanges a [join token](security.md#join-tokens) for the configuration of a new member, for " +
				"`tanist join`. It needs TLS, and returns 404 while no token is outstanding.",
			(*Handler).postJoin},
		{"GET", "pending_restart", open,
			"Whether a restart is pending, after this member has reread the DCS, applied the configuration, and " +
				"queried its server: `{\"confirmed\":…, \"pending_restart_reason\":…}`. If that takes more than 5 " +
				"s, or if PostgreSQL has not checked the changed settings yet, `confirmed` is false, and `problem` " +
				"says why.",
			(*Handler).getPendingRestart},
		{"POST", "restart", guarded,
			"Restarts PostgreSQL, if it matches the filters in the body: `{\"role\":…, \"postgres_version\":…, " +
				"\"restart_pending\":…, \"timeout\":…}`. `postgres_version` matches a server that is older than " +
				"that version. The request first waits as `GET /pending_restart` does. It returns 200 when the " +
				"server accepts connections again, or 503 with the reason. With `\"schedule\"`, it schedules the " +
				"restart for that time and returns 202, or 409 if a restart is already scheduled.",
			(*Handler).postRestart},
		{"DELETE", "restart", guarded,
			"Cancels the scheduled restart; 404 if there is none.",
			(*Handler).deleteRestart},
		{"POST", "reinitialize", guarded,
			"Discards the data of a standby and clones it again: `{\"force\":…, \"from_leader\":…}`. `force` " +
				"cancels an operation that the agent is running on the server. It returns 200 when the work has " +
				"started, or 503 with the reason if it cannot start. `/patroni` shows the progress.",
			(*Handler).postReinitialize},
		{"POST", "restore", guarded,
			"Begins to restore a backup beside this member's data directory, for `tanistctl restore`. It returns " +
				"202, or 409 with the reason. The bodies of `/restore` may change with each release.",
			(*Handler).serveRestore},
		{"GET", "restore", guarded,
			"The progress or the result of this member's last restore. `?inventory=1` adds its data directories, " +
				"and `?replication=1` the replication consumers and subscriptions of its server.",
			(*Handler).serveRestore},
		{"PUT", "restore", guarded,
			"Tells a standby which timeline the leader's restored copy has, so that the standby can complete its " +
				"own copy for the restore named by `?id=`.",
			(*Handler).serveRestore},
		{"DELETE", "restore", guarded,
			"Cancels this member's restore, and deletes the restored copy. With `?id=`, only the restore with that " +
				"ID is cancelled. With `?former=1`, the agent instead deletes the former data directories that it " +
				"has kept from before a restore.",
			(*Handler).serveRestore},
		{"POST", "stanza", guarded,
			"For `tanistctl backup --setup`: the leader creates pgBackRest's stanza, and a standby checks that it " +
				"can see the stanza. It returns 200, or 409 with the reason.",
			(*Handler).postStanza},
		{"GET", "stanza", guarded,
			"For `tanistctl backup --status`: the primary looks for gaps in pgBackRest's archive, up to the file " +
				"in `?last=`. It returns 200, or 409 with the reason. The body may change with each release.",
			(*Handler).getStanza},
		{"POST", "upgrade", guarded,
			"Begins this member's checks for `tanistctl upgrade`, or returns 409 with the reason. The bodies of " +
				"`/upgrade` may change with each release.",
			(*Handler).serveUpgrade},
		{"GET", "upgrade", guarded,
			"The progress or the result of this member's checks for an upgrade. With `?major=N`, the response also " +
				"says why PostgreSQL N would not start on this member, if there is a reason. With " +
				"`?catalog=TOKEN`, a standby downloads the new system catalog from the leader. The download works " +
				"only after `pg_upgrade` has finished, and until the upgrade is committed in the DCS.",
			(*Handler).serveUpgrade},
		{"DELETE", "upgrade", guarded,
			"Cancels this member's checks for an upgrade, and deletes their files. With `?former=1`, the agent " +
				"instead deletes the data directories of the major version that is no longer in use, provided " +
				"that the DCS shows the upgrade as finished.",
			(*Handler).serveUpgrade},
		{"GET", "explain", open,
			"The agent's current decision: the rule that applies, its reason, and why the earlier rules did not " +
				"apply; with `absent=ask`, also the result of probing members whose keys have disappeared from the " +
				"DCS; with `members=known`, also each member's `api_url`, as last read from the DCS.",
			(*Handler).getExplain},
		{"GET", "settings", guarded,
			"Explicitly set PostgreSQL parameters: `[{\"name\":…, \"runs\":…, \"runs_from\":…, \"configured\":…, " +
				"\"configured_from\":…, \"differs\":…, \"pending_restart\":…}, …]`. " +
				"Values that may hold a secret are not shown.",
			(*Handler).getSettings},
		{"GET", "doctor", guarded,
			"Runs this member's checks for `tanistctl doctor`, within 5 s: `{\"checks\":[{\"name\":…, \"peer\":…, " +
				"\"outcome\":…, \"findings\":…}, …], …}`. `?only=replication` tests only the member's replication " +
				"connections, and `?only=access` only verifies the caller's credentials. `?only=source` compares " +
				"the member's WAL position with that of `standby_cluster.host`. The selections `logins`, `names`, " +
				"`hba` and `archive` may change with each release.",
			(*Handler).getDoctor},
		{"GET", "route", open,
			"A stream of JSON lines for [routers](applications.md#writing-a-router), sent immediately, at each " +
				"change and every second: `{\"state\":…, \"timeline\":…, \"conn_url\":…, \"members\":…, …}`. The " +
				"state is `primary`, `draining` or `none`. With `?drain=NAME`, which is guarded, a " +
				"planned stop of the primary waits until the router has drained its clients and closed this " +
				"request, but at most for `tanist.drain_timeout`.",
			(*Handler).getRoute},
		{"GET", "events", open,
			"The agent's recent decisions, with the newest last.",
			(*Handler).getEvents},
		{"GET", "ui", open,
			"The [status page](operations.md#the-status-page), for a browser. " +
				"It reads `/ui/data`, whose JSON may change with each release.",
			(*Handler).getUI},
	}
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodOptions} {
		table = append(table,
			route{method, "liveness", open,
				"200 while the agent's loop is running. The response has no body. For GET, the header " +
					"`X-Tanist-Start` has a random ID that changes whenever the agent is restarted.",
				(*Handler).serveLiveness},
			route{method, "readiness", open,
				"200 on the leader, and on a standby that is streaming and whose lag is below `lag` (default: " +
					"`maximum_lag_on_failover`); the lag is measured by replayed WAL, or by received WAL with " +
					"`mode=write`. A standby returns 503 while the DCS responds but refuses to give it a session.",
				(*Handler).serveReadiness})
	}
	return table
}
