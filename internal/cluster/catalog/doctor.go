package catalog

var doctorEntries = []Entry{{
	Kind: "replication-login-fails", Severity: critical, SelfCheck: "replication-login",
	Meaning: "A member cannot log in to another one for replication, and could not follow it.",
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
	Meaning: "PostgreSQL cannot log in to another member to copy its failover slots. Copies are missing, or " +
		"stand still and keep WAL.",
	Remedy: "in pg_hba of each member, admit the replication role to the database postgres (or " +
		"postgresql.database); a line for the database replication does not cover that",
	Follows: []Link{{SameMember, []string{"replication-login-fails"}}},
}, {
	Kind: "peer-api-fails", Severity: critical, SelfCheck: "peer-api",
	Meaning: "A member cannot use the REST API of another one, which elections and failsafe mode need.",
	Remedy:  "the section ctl of each member must pass the checks in the section restapi of all others",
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
	Kind: "certificate-unreadable", Severity: warning, SelfCheck: "certificates",
	Meaning: "A configured file holds no certificate that the agent can read.",
	Remedy:  "put the file back, readable for the agent's user: the next start needs it",
}, {
	Kind: "access-rules-differ", Severity: warning,
	Meaning: "A standby has other rules in pg_hba.conf than the leader. Only `doctor` looks for it.",
	Remedy:  "make the files agree, or set postgresql.pg_hba for the cluster with tanistctl edit-config",
}, {
	Kind: "access-rules-invalid", Severity: critical,
	Meaning: "pg_hba.conf has a mistake, so the server could not start again. Only `doctor` looks for it.",
	Remedy:  "correct the line; SELECT * FROM pg_hba_file_rules shows whether the server accepts it",
}, {
	Kind: "api-open", Severity: warning,
	Meaning: "The REST API takes commands from anybody who reaches it. Only `doctor` looks for it.",
	Remedy:  "set restapi.authentication, restapi.verify_client or restapi.allowlist",
}, {
	Kind: "store-open", Severity: warning,
	Meaning: "Anybody who reaches the embedded etcd can change the cluster, and run programs on its members. " +
		"Only `doctor` looks for it.",
	Remedy: "give all members a tls.secret, as docs/security.md describes for a running cluster",
}, {
	Kind: "archive-differs", Severity: warning,
	Meaning: "The leader archives its WAL, and a standby would not. Only `doctor` looks for it.",
	Remedy:  "set archive_mode and archive_command for all members; archive_mode needs a restart",
}, {
	Kind: "clocks-differ", Severity: warning,
	Meaning: "The members' clocks differ, so scheduled work is early or late. Only `doctor` looks for it.",
	Remedy:  "synchronize the clocks, for example with chrony",
}, {
	Kind: "collations-differ", Severity: warning,
	Meaning: "The members' libraries for collations have different versions, so they may sort text " +
		"differently. An index on text can then miss rows on a standby, or after a failover. Only `doctor` " +
		"looks for it.",
	Remedy: "give all members the same release of the operating system; if another one has led, rebuild " +
		"indexes on text",
}, {
	Kind: "disk-low", Severity: warning,
	Meaning: "Less than a tenth of a disk is free, and less than 50 GB. Only `doctor` looks for it.",
	Remedy:  "free or add space, but never delete files in pg_wal",
}, {
	Kind: "member-silent", Severity: warning,
	Meaning: "A member has a key in the store, and its agent does not answer `doctor`.",
	Remedy:  "check its agent, and the way from here to its REST API",
}, {
	Kind: "no-candidate", Severity: critical, RestatedAs: "no-candidate",
	Meaning: "No member would take over if the leader failed. `list` shows it if all standbys are tagged " +
		"`nofailover`; only `doctor` looks for the other causes.",
	Remedy: "add a standby, or remove what keeps one from leading",
}, {
	Kind: "program-missing", Severity: warning,
	Meaning: "A program that the settings name is not installed on a member. Only `doctor` looks for it.",
	Remedy:  "install it on this member, executable for the agent's user",
}, {
	Kind: "read-only-default", Severity: warning,
	Meaning: "A member that leads, or may lead, has default_transaction_read_only on. Only `doctor` looks for it.",
	Remedy:  "remove the setting; tanistctl config diff shows where it is from",
}, {
	Kind: "rewind-impossible", Severity: warning,
	Meaning: "A former leader could not return by pg_rewind. Only `doctor` looks for it.",
	Remedy:  "remove the cause; until then a former leader needs tanistctl reinit",
}, {
	Kind: "slot-not-copied", Severity: warning,
	Meaning: "A replication slot of the leader would be lost in a failover. Only `doctor` looks for it. If " +
		"only a standby's copy is missing, it stands for `slot-without-copy`, and has that remedy.",
	Remedy: "name it under slots with tanistctl edit-config, or drop it",
}, {
	Kind: "store-slow", Severity: warning,
	Meaning: "A read of the store fails, or takes over a fifth of retry_timeout. Only `doctor` looks for it.",
	Remedy:  "check the store's disks and the network to it, or raise retry_timeout and ttl",
}, {
	Kind: "store-refuses-writes", Severity: critical, OfStore: true,
	Meaning: "The store answers reads, and takes no write from a member, so that one could not be elected. " +
		"Only `doctor` and the status page look for it.",
	Remedy: "check the store's quota and disks, and the permissions of the agent's user there",
}, {
	Kind: "start-would-fail", Severity: critical,
	Meaning: "An agent or a server runs, and would not start again with its files as they are now. Only " +
		"`doctor` looks for it.",
	Remedy: "correct the file before this member is restarted; the agent's user must be able to read it",
}, {
	Kind: "other-service", Severity: warning,
	Meaning: "A service of PostgreSQL's packages would start the same data without the agent, perhaps as a " +
		"second primary. Only `doctor` looks for it.",
	Remedy: "disable that service; on Debian, write manual into the cluster's start.conf",
}, {
	Kind: "versions-differ", Severity: info,
	Meaning: "The members run different versions of tanist or PostgreSQL. Only `doctor` looks for it.",
	Remedy:  "finish the upgrade",
}, {
	Kind: "watchdog-missing", Severity: info,
	Meaning: "Nothing would reset a leader that freezes together with its guard. Only `doctor` looks for it.",
	Remedy:  "provide a device (modprobe softdog) that the agent's user may write to, and set watchdog.mode",
}}
