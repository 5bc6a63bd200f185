package catalog

var doctorEntries = []Entry{{
	Kind: "replication-login-fails", Severity: critical, SelfCheck: "replication-login",
	Meaning: "A member cannot open a replication connection to another member, so it could not follow that member " +
		"as a standby.",
	Remedy:  "check postgresql.authentication.replication of this member, and pg_hba.conf of the other one",
	Follows: []Link{{AboutCertificate, []string{"certificate-expired"}}},
}, {
	Kind: "rewind-login-fails", Severity: warning, SelfCheck: "rewind-login",
	Meaning: "A member cannot use another one as the source of pg_rewind.",
	Remedy: "check postgresql.authentication.rewind (or superuser) of this member, and pg_hba.conf of the " +
		"other one",
	Follows: []Link{{AboutCertificate, []string{"certificate-expired"}}},
}, {
	Kind: "slot-sync-login-fails", Severity: warning, SelfCheck: "slot-sync-login",
	Meaning: "A member cannot make the connection to another member that PostgreSQL needs to synchronize failover " +
		"slots. On that member, the synchronized slots are missing, or they do not advance and so retain WAL.",
	Remedy: "in pg_hba of each member, allow the replication role to connect to the database postgres (or " +
		"postgresql.database); a line for the database replication does not cover that",
	Follows: []Link{{SameMember, []string{"replication-login-fails"}}},
}, {
	Kind: "peer-api-fails", Severity: critical, SelfCheck: "peer-api",
	Meaning: "A member cannot use the REST API of another one, which elections and failsafe mode need.",
	Remedy: "the section ctl of each member must have the credentials and certificates that the restapi sections of " +
		"all other members require",
	Follows: []Link{{AboutCertificate, []string{"certificate-expired"}}},
}, {
	Kind: "certificate-expires", Severity: warning, SelfCheck: "certificates",
	Meaning: "A certificate expires within 21 days.",
	Remedy:  "renew it, then run tanistctl reload",
}, {
	Kind: "certificate-expired", Severity: critical, SelfCheck: "certificates",
	Meaning: "A certificate has expired, or is not valid yet.",
	Remedy:  "renew it, then run tanistctl reload",
}, {
	Kind: "certificate-overridden", Severity: warning, SelfCheck: "certificates",
	Meaning: "PostgreSQL presents the certificate that is derived from `tls.secret`, although you have set your own " +
		"certificate in the dynamic configuration or in PostgreSQL's configuration files. Clients that expect your " +
		"certificate cannot connect.",
	Remedy: "to use your certificate, add ssl: on to postgresql.parameters in each member's file, and run " +
		"tanistctl reexec; otherwise remove ssl and ssl_cert_file where they are set",
}, {
	Kind: "certificate-unreadable", Severity: warning, SelfCheck: "certificates",
	Meaning: "A configured certificate file contains no certificate that the agent can read.",
	Remedy:  "restore the file, and make it readable by the agent's user: the next start needs it",
}, {
	Kind: "access-rules-differ", Severity: warning,
	Meaning: "A standby's pg_hba.conf has different rules than the leader's. Only `doctor` reports this.",
	Remedy:  "copy the same rules to all members, or set postgresql.pg_hba for the cluster with tanistctl edit-config",
}, {
	Kind: "access-rules-invalid", Severity: critical,
	Meaning: "pg_hba.conf has an error, so the server could not start again. Only `doctor` reports this.",
	Remedy:  "correct the line; SELECT * FROM pg_hba_file_rules shows whether the server accepts it",
}, {
	Kind: "api-open", Severity: warning,
	Meaning: "The REST API accepts commands without authentication from anybody who can reach it. Only `doctor` " +
		"reports this.",
	Remedy: "set restapi.authentication, restapi.verify_client or restapi.allowlist",
}, {
	Kind: "store-open", Severity: warning,
	Meaning: "Anybody who can reach the embedded etcd can change the cluster, and run programs on its members. Only " +
		"`doctor` reports this.",
	Remedy: "give all members a tls.secret, as docs/security.md describes for a running cluster",
}, {
	Kind: "secret-differs", Severity: critical,
	Meaning: "Two members or witnesses have different values in `tls.secret`, and cannot connect to each other. " +
		"`doctor` also reports this kind, as a warning, for a member that can still connect but has missed a step " +
		"while you added or rotated the secret.",
	Remedy: "copy the section tls from a member that works, and restart the agent or witness; " +
		"spaces around the secret count",
}, {
	Kind: "secret-weak", Severity: critical,
	Meaning: "`tls.secret` or `tls.previous_secret` is easy to guess. Instead of a random value, it is the path of a " +
		"file, one repeated character, or a variable, command or template that was not expanded. Only `doctor` " +
		"reports this.",
	Remedy: "rotate the secret as docs/security.md describes, and finish by removing previous_secret",
}, {
	Kind: "old-secret-trusted", Severity: warning,
	Meaning: "A member or witness still accepts certificates from tls.previous_secret. Only `doctor` reports this.",
	Remedy: "once all members, witnesses and clients have the new secret or its certificates, remove " +
		"previous_secret everywhere, run tanistctl reexec --force, and restart each witness",
}, {
	Kind: "plain-allowed", Severity: warning,
	Meaning: "A member still runs with `tls.allow_plain`, which is meant only for the time during which you turn TLS " +
		"on. The member accepts commands without TLS, shows the keys in the DCS to anybody, and does not verify the " +
		"other servers. Only `doctor` reports this.",
	Remedy: "once all members, witnesses and clients use TLS, remove allow_plain everywhere, and run " +
		"tanistctl reexec --force",
}, {
	Kind: "secret-not-applied", Severity: warning,
	Meaning: "A password or the section `tls` has changed in a member's configuration files, but the running agent " +
		"still uses the old value. The agent would switch to the new value at its next start. Only `doctor` reports " +
		"this.",
	Remedy: "reload the agent, for example with systemctl reload tanist; a role's password must also be changed " +
		"in the database",
}, {
	Kind: "sample-password", Severity: warning,
	Meaning: "The role admin has the password from bootstrap.users in Patroni's old sample files. Only `doctor` " +
		"reports this.",
	Remedy: "drop the role or change its password, and remove it from bootstrap.users",
}, {
	Kind: "archive-differs", Severity: warning,
	Meaning: "The leader archives its WAL, but a standby would not archive WAL after its promotion. Only `doctor` " +
		"reports this.",
	Remedy: "set archive_mode and archive_command for all members; archive_mode needs a restart",
}, {
	Kind: "archive-unreachable", Severity: warning,
	Meaning: "A standby cannot reach the WAL archive, so archiving would fail after its promotion. It is reported by " +
		"`doctor`, by `tanist join`, and by a switchover or failover with `--dry-run`.",
	Remedy: "give NAME the backup tool's configuration, credentials and mounts, as the leader has them",
}, {
	Kind: "archive-untested", Severity: info,
	Meaning: "The standbys' access to the WAL archive could not be tested.",
	Remedy:  "set a restore_command that reads the archive, or test archiving with a switchover",
}, {
	Kind: "certificate-lacks-name", Severity: warning,
	Meaning: "A server's certificate lacks a name from tls.extra_names in the dynamic configuration, so clients with " +
		"sslmode=verify-full would reject that server. Only `doctor` reports this.",
	Remedy: "if the certificate is your own, add the name to it; otherwise see the agent's log",
}, {
	Kind: "clocks-differ", Severity: warning,
	Meaning: "The members' clocks differ, so scheduled operations run early or late. Only `doctor` reports this.",
	Remedy:  "synchronize the clocks, for example with chrony",
}, {
	Kind: "collations-differ", Severity: warning,
	Meaning: "The members' collation libraries have different versions, so they may sort text differently. A query " +
		"that uses an index on text can then miss rows on a standby, or after a failover. The severity is critical " +
		"if the locale of a database is not installed on a member, because that member rejects all connections to " +
		"the database. Only `doctor` reports this.",
	Remedy: "run the same operating system release on all members; if a member with another release has been the " +
		"primary, rebuild the indexes on text",
}, {
	Kind: "directory-kept", Severity: info,
	Meaning: "A member keeps another copy of the data next to its data directory, such as a restored backup, or the " +
		"data from before a restore or an upgrade. The message says how much space you would free by deleting it. " +
		"Only `doctor` reports this.",
	Remedy: "run the command that the finding names, when you no longer need those data",
}, {
	Kind: "disk-low", Severity: warning,
	Meaning: "Less than a tenth of a disk is free, and less than 50 GB. Only `doctor` reports this.",
	Remedy:  "free or add space, but never delete files in pg_wal",
}, {
	Kind: "member-silent", Severity: warning,
	Meaning: "A member has a key in the DCS, but its agent does not respond to `doctor`.",
	Remedy:  "check its agent, and the network path from this host to its REST API",
}, {
	Kind: "no-candidate", Severity: critical, RestatedAs: "no-candidate",
	Meaning: "No member could take over if the leader failed. `tanistctl list` reports this only if all standbys are " +
		"tagged `nofailover`, and `doctor` reports it for any cause.",
	Remedy: "add a standby, or fix what makes the existing ones ineligible for promotion",
}, {
	Kind: "commits-would-wait", Severity: warning,
	Meaning: "The cluster is in strict synchronous mode, and after a failover no member could become the new " +
		"primary's synchronous standby, so all commits would wait. It is reported by `doctor`, the status page and " +
		"a switchover or failover with `--dry-run`.",
	Remedy: "add a standby that can be synchronous, or change what excludes the existing ones; to accept " +
		"asynchronous commits instead, run tanistctl edit-config -s synchronous_mode_strict=false",
}, {
	Kind: "program-missing", Severity: warning,
	Meaning: "A binary or script that the configuration refers to is not installed on a member. Only `doctor` " +
		"reports this.",
	Remedy: "install it on this member, executable for the agent's user",
}, {
	Kind: "read-only-default", Severity: warning,
	Meaning: "The primary, or a member that could be promoted, has default_transaction_read_only on. Only `doctor` " +
		"reports this.",
	Remedy: "remove the setting; tanistctl config diff shows where it comes from",
}, {
	Kind: "rewind-impossible", Severity: warning,
	Meaning: "A former leader could not rejoin with pg_rewind. Only `doctor` reports this.",
	Remedy:  "remove the cause; until then a former leader needs tanistctl reinit",
}, {
	Kind: "slot-not-copied", Severity: warning,
	Meaning: "A replication slot of the leader would be lost in a failover. Only `doctor` reports this. If a standby " +
		"reports `slot-without-copy`, `doctor` shows this finding instead, with the standby's remedy.",
	Remedy: "add it to slots with tanistctl edit-config, or drop it",
}, {
	Kind: "store-slow", Severity: warning,
	Meaning: "A read of the DCS fails, or takes over a fifth of retry_timeout. Only `doctor` reports this.",
	Remedy:  "check the DCS's disks and the network to it, or raise retry_timeout and ttl",
}, {
	Kind: "store-refuses-writes", Severity: critical, OfStore: true,
	Meaning: "A member can read from the DCS but cannot write to it, so that member could not become the leader. " +
		"Only `doctor` and the status page report this.",
	Remedy: "check the DCS's quota and disks, and the permissions of the agent's user there",
}, {
	Kind: "start-would-fail", Severity: critical,
	Meaning: "An agent or a server is running, but would fail to start again with its current files. Only `doctor` " +
		"reports this.",
	Remedy: "correct the file before this member is restarted; the agent's user must be able to read it",
}, {
	Kind: "other-service", Severity: warning,
	Meaning: "A service from the PostgreSQL packages would start the same data directory without the agent, which " +
		"could cause split brain. Or an enabled service, such as Patroni's, would start a second agent on it. Only " +
		"`doctor` reports this.",
	Remedy: "disable that service; on Debian, write manual into the cluster's start.conf",
}, {
	Kind: "stale-registration", Severity: warning,
	Meaning: "After a major upgrade, Debian still lists the data directory as a cluster of the old PostgreSQL " +
		"version. `pg_dropcluster`, or purging the packages of that version, would delete your current data. Only " +
		"`doctor` reports this.",
	Remedy: "restart PostgreSQL if that cluster's directory is the member's config_dir; otherwise rename the " +
		"postgresql.conf in it",
}, {
	Kind: "versions-differ", Severity: info,
	Meaning: "The members run different versions of tanist or PostgreSQL. Only `doctor` reports this.",
	Remedy:  "finish the upgrade",
}, {
	Kind: "watchdog-missing", Severity: info,
	Meaning: "The member has no watchdog, so nothing would stop its primary if both the agent and the guard froze. " +
		"Only `doctor` reports this.",
	Remedy: "provide a device (modprobe softdog) that the agent's user may write to, and set watchdog.mode",
}}
