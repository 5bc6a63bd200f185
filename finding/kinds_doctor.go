package finding

// Kinds that each agent looks for regularly, and tanistctl doctor at once. [Catalog] describes
// each.
const (
	ReplicationLoginFails Kind = "replication-login-fails"
	RewindLoginFails      Kind = "rewind-login-fails"
	PeerAPIFails          Kind = "peer-api-fails"
	CertificateExpires    Kind = "certificate-expires"
	CertificateExpired    Kind = "certificate-expired"
	CertificateUnreadable Kind = "certificate-unreadable"
)

// Kinds that only tanistctl doctor looks for. [Catalog] describes each.
const (
	AccessRulesDiffer  Kind = "access-rules-differ"
	AccessRulesInvalid Kind = "access-rules-invalid"
	APIOpen            Kind = "api-open"
	ArchiveDiffers     Kind = "archive-differs"
	ClocksDiffer       Kind = "clocks-differ"
	CollationsDiffer   Kind = "collations-differ"
	DiskLow            Kind = "disk-low"
	MemberSilent       Kind = "member-silent"
	NoCandidate        Kind = "no-candidate"
	OtherService       Kind = "other-service"
	ProgramMissing     Kind = "program-missing"
	RewindImpossible   Kind = "rewind-impossible"
	SlotNotCopied      Kind = "slot-not-copied"
	StartWouldFail     Kind = "start-would-fail"
	StoreOpen          Kind = "store-open"
	StoreRefusesWrites Kind = "store-refuses-writes"
	StoreSlow          Kind = "store-slow"
	VersionsDiffer     Kind = "versions-differ"
	WatchdogMissing    Kind = "watchdog-missing"
)

var doctorEntries = []Entry{
	{
		ReplicationLoginFails, Critical,
		"A member cannot log in to another one for replication, and could not follow it.",
		"check postgresql.authentication.replication of this member, and pg_hba.conf of the other one",
	},
	{
		RewindLoginFails, Warning,
		"A member cannot use another one as the source of pg_rewind.",
		"check postgresql.authentication.rewind (or superuser) of this member, and pg_hba.conf of the other one",
	},
	{
		PeerAPIFails, Critical,
		"A member cannot use the REST API of another one, which elections and failsafe mode need.",
		"the section ctl of each member must pass the checks in the section restapi of all others",
	},
	{
		CertificateExpires, Warning,
		"A certificate expires within 21 days.",
		"renew it, then run tanistctl reload",
	},
	{
		CertificateExpired, Critical,
		"A certificate has expired, or is not valid yet.",
		"renew it, then run tanistctl reload",
	},
	{
		CertificateUnreadable, Warning,
		"A configured file holds no certificate that the agent can read.",
		"put the file back, readable for the agent's user: the next start needs it",
	},
	{
		AccessRulesDiffer, Warning,
		"A standby has other rules in pg_hba.conf than the leader. Only `doctor` looks for it.",
		"make the files agree, or set postgresql.pg_hba for the cluster with tanistctl edit-config",
	},
	{
		AccessRulesInvalid, Critical,
		"pg_hba.conf has a mistake, so the server could not start again. Only `doctor` looks for it.",
		"correct the line; SELECT * FROM pg_hba_file_rules shows whether the server accepts it",
	},
	{
		APIOpen, Warning,
		"The REST API takes commands from anybody who reaches it. Only `doctor` looks for it.",
		"set restapi.authentication, restapi.verify_client or restapi.allowlist",
	},
	{
		StoreOpen, Warning,
		"Anybody who reaches the embedded etcd can change the cluster, and run programs on its members. " +
			"Only `doctor` looks for it.",
		"give all members a tls.secret, as docs/security.md describes for a running cluster",
	},
	{
		ArchiveDiffers, Warning,
		"The leader archives its WAL, and a standby would not. Only `doctor` looks for it.",
		"set archive_mode and archive_command for all members; archive_mode needs a restart",
	},
	{
		ClocksDiffer, Warning,
		"The members' clocks differ, so scheduled work is early or late. Only `doctor` looks for it.",
		"synchronize the clocks, for example with chrony",
	},
	{
		CollationsDiffer, Warning,
		"The members' libraries for collations have different versions, so they may sort text differently. An " +
			"index on text can then miss rows on a standby, or after a failover. Only `doctor` looks for it.",
		"give all members the same release of the operating system; if another one has led, rebuild indexes on text",
	},
	{
		DiskLow, Warning,
		"Less than a tenth of a disk is free, and less than 50 GB. Only `doctor` looks for it.",
		"free or add space, but never delete files in pg_wal",
	},
	{
		MemberSilent, Warning,
		"A member has a key in the store, and its agent does not answer `doctor`.",
		"check its agent, and the way from here to its REST API",
	},
	{
		NoCandidate, Critical,
		"No member would take over if the leader failed. Only `doctor` looks for it.",
		"add a standby, or remove what keeps one from leading",
	},
	{
		ProgramMissing, Warning,
		"A program that the settings name is not installed on a member. Only `doctor` looks for it.",
		"install it on this member, executable for the agent's user",
	},
	{
		RewindImpossible, Warning,
		"A former leader could not return by pg_rewind. Only `doctor` looks for it.",
		"remove the cause; until then a former leader needs tanistctl reinit",
	},
	{
		SlotNotCopied, Warning,
		"A replication slot of the leader would be lost in a failover. Only `doctor` looks for it.",
		"name it under slots with tanistctl edit-config, or drop it",
	},
	{
		StoreSlow, Warning,
		"A read of the store fails, or takes over a fifth of retry_timeout. Only `doctor` looks for it.",
		"check the store's disks and the network to it, or raise retry_timeout and ttl",
	},
	{
		StoreRefusesWrites, Critical,
		"The store answers reads, and takes no write from a member, so that one could not be elected. " +
			"Only `doctor` and the status page look for it.",
		"check the store's quota and disks, and the permissions of the agent's user there",
	},
	{
		StartWouldFail, Critical,
		"An agent or a server runs, and would not start again with its files as they are now. " +
			"Only `doctor` looks for it.",
		"correct the file before this member is restarted; the agent's user must be able to read it",
	},
	{
		OtherService, Warning,
		"A service of PostgreSQL's packages would start the same data without the agent, perhaps as a second " +
			"primary. Only `doctor` looks for it.",
		"disable that service; on Debian, write manual into the cluster's start.conf",
	},
	{
		VersionsDiffer, Info,
		"The members run different versions of tanist or PostgreSQL. Only `doctor` looks for it.",
		"finish the upgrade",
	},
	{
		WatchdogMissing, Info,
		"Nothing would reset a leader that freezes together with its guard. Only `doctor` looks for it.",
		"provide a device (modprobe softdog) that the agent's user may write to, and set watchdog.mode",
	},
}
