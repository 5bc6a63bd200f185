package finding

// Kinds about the configuration, the store and synchronous mode. [Catalog] describes each.
const (
	NoWrites              Kind = "no-writes"
	PromotionRefused      Kind = "promotion-refused"
	NoCandidate           Kind = "no-candidate"
	CommitsWouldWait      Kind = "commits-would-wait"
	ReloadsIgnored        Kind = "reloads-ignored"
	PrePromoteMissing     Kind = "pre-promote-missing"
	ConfigIgnored         Kind = "config-ignored"
	ConfigOverridden      Kind = "config-overridden"
	ConfigRefused         Kind = "config-refused"
	ConfigNotApplied      Kind = "config-not-applied"
	AgentRestartPending   Kind = "agent-restart-pending"
	TTLDiffers            Kind = "ttl-differs"
	PatroniMembers        Kind = "patroni-members"
	PauseForgotten        Kind = "pause-forgotten"
	LeaderNotMember       Kind = "leader-not-member"
	StoreKeyInvalid       Kind = "store-key-invalid"
	StoreReplaced         Kind = "store-replaced"
	APIServerFails        Kind = "api-server-fails"
	EarlyCommits          Kind = "early-commits"
	SyncNamesOverridden   Kind = "sync-names-overridden"
	SyncNotManaged        Kind = "sync-not-managed"
	StandbyNotSynchronous Kind = "standby-not-synchronous"
	StandbyStalled        Kind = "standby-stalled"
	SiteMissing           Kind = "site-missing"
	SiteNamesSimilar      Kind = "site-names-similar"
	SecretFileUnclean     Kind = "secret-file-unclean"
)

// Kinds that each agent looks for regularly, and tanistctl doctor at once. [Catalog] describes
// each.
const (
	ReplicationLoginFails Kind = "replication-login-fails"
	RewindLoginFails      Kind = "rewind-login-fails"
	SlotSyncLoginFails    Kind = "slot-sync-login-fails"
	PeerAPIFails          Kind = "peer-api-fails"
	SecretDiffers         Kind = "secret-differs"
	CertificateExpires    Kind = "certificate-expires"
	CertificateExpired    Kind = "certificate-expired"
	CertificateLacksName  Kind = "certificate-lacks-name"
	CertificateOverridden Kind = "certificate-overridden"
	CertificateUnreadable Kind = "certificate-unreadable"
)

// Kinds that only tanistctl doctor looks for. [Catalog] describes each.
const (
	AccessRulesDiffer  Kind = "access-rules-differ"
	AccessRulesInvalid Kind = "access-rules-invalid"
	APIOpen            Kind = "api-open"
	ArchiveDiffers     Kind = "archive-differs"
	ArchiveUnreachable Kind = "archive-unreachable"
	ArchiveOff         Kind = "archive-off"
	ArchiveUntested    Kind = "archive-untested"
	ClocksDiffer       Kind = "clocks-differ"
	CollationsDiffer   Kind = "collations-differ"
	DirectoryKept      Kind = "directory-kept"
	DiskLow            Kind = "disk-low"
	MemberSilent       Kind = "member-silent"
	OldSecretTrusted   Kind = "old-secret-trusted"
	OtherService       Kind = "other-service"
	PlainAllowed       Kind = "plain-allowed"
	ProgramMissing     Kind = "program-missing"
	ReadOnlyDefault    Kind = "read-only-default"
	RewindImpossible   Kind = "rewind-impossible"
	SamplePassword     Kind = "sample-password"
	SecretNotApplied   Kind = "secret-not-applied"
	SecretWeak         Kind = "secret-weak"
	SlotNotCopied      Kind = "slot-not-copied"
	StaleRegistration  Kind = "stale-registration"
	StartWouldFail     Kind = "start-would-fail"
	StoreOpen          Kind = "store-open"
	StoreRefusesWrites Kind = "store-refuses-writes"
	StoreSlow          Kind = "store-slow"
	VersionsDiffer     Kind = "versions-differ"
	WatchdogMissing    Kind = "watchdog-missing"
)

// Kinds about a member and its agent. [Catalog] describes each.
const (
	MemberGone       Kind = "member-gone"
	MemberPaused     Kind = "member-paused"
	NameShared       Kind = "name-shared"
	LockedOut        Kind = "locked-out"
	NotFollowing     Kind = "not-following"
	ReinitNeeded     Kind = "reinit-needed"
	ClosedAfterCrash Kind = "closed-after-crash"
	DataUnusable     Kind = "data-unusable"
	CopyRunning      Kind = "copy-running"
	CopyStarting     Kind = "copy-starting"
	CopyFailed       Kind = "copy-failed"
	WALNotArchived   Kind = "wal-not-archived"
	RestartPending   Kind = "restart-pending"
	Unfenced         Kind = "unfenced"
	GuardMayBeLate   Kind = "guard-may-be-late"
	WatchdogFailed   Kind = "watchdog-failed"
	WatchdogLimited  Kind = "watchdog-limited"
	NoAddress        Kind = "no-address"
	ClockJumped      Kind = "clock-jumped"
	Unhealthy        Kind = "unhealthy"
	CallbackFailed   Kind = "callback-failed"
	LogBlocked       Kind = "log-blocked"
	MoreFindings     Kind = "more-findings"
)

// Kinds about a server, its disks and its archive. [Catalog] describes each.
const (
	DiskFull         Kind = "disk-full"
	TablespaceFull   Kind = "tablespace-full"
	LocaleMissing    Kind = "locale-missing"
	DiskReadOnly     Kind = "disk-read-only"
	DiskFails        Kind = "disk-fails"
	DiskHangs        Kind = "disk-hangs"
	StartFails       Kind = "start-fails"
	VolumeMissing    Kind = "volume-missing"
	ServerHangs      Kind = "server-hangs"
	AddressUnbound   Kind = "address-unbound"
	NoNewSessions    Kind = "no-new-sessions"
	SessionsFail     Kind = "sessions-fail"
	CatalogLock      Kind = "catalog-lock"
	CrashLoop        Kind = "crash-loop"
	LeftoverFiles    Kind = "leftover-files"
	ConnectionsFull  Kind = "connections-full"
	ArchiveFails     Kind = "archive-fails"
	ChecksumFailures Kind = "checksum-failures"
	ReplayPaused     Kind = "replay-paused"
	LogGone          Kind = "log-gone"
	SlotLost         Kind = "slot-lost"
	CommitsBlocked   Kind = "commits-blocked"
	ArchiveForked    Kind = "archive-forked"
	ArchiveBacklog   Kind = "archive-backlog"
	ArchiveGap       Kind = "archive-gap"
	RestoreFails     Kind = "restore-fails"
	RestoreHangs     Kind = "restore-hangs"
	StandbyUnopened  Kind = "standby-unopened"
	OutOfFiles       Kind = "out-of-files"
	VersionUntested  Kind = "version-untested"
)

// Kinds about replication slots. [Catalog] describes each.
const (
	SlotsFail        Kind = "slots-fail"
	SlotsExhausted   Kind = "slots-exhausted"
	SlotNameClash    Kind = "slot-name-clash"
	SlotMissing      Kind = "slot-missing"
	SlotWithoutCopy  Kind = "slot-without-copy"
	SlotMismatch     Kind = "slot-mismatch"
	SlotWALLevel     Kind = "slot-wal-level"
	SlotBeingCreated Kind = "slot-being-created"
	SlotKeepsWAL     Kind = "slot-keeps-wal"
	SlotNearLimit    Kind = "slot-near-limit"
	SlotProblem      Kind = "slot-problem"
)

// The kinds about the embedded etcd. [Catalog] describes them.
const (
	StoreAtRisk       Kind = "store-at-risk"
	StoreAddressStale Kind = "store-address-stale"
	StoreMemberDown   Kind = "store-member-down"
	StoreMajorityLost Kind = "store-majority-lost"
	StoreElectionSlow Kind = "store-election-slow"
)

// The kinds about the backup schedule. [Catalog] describes them.
const (
	BackupFailed     Kind = "backup-failed"
	BackupOverdue    Kind = "backup-overdue"
	BackupMissing    Kind = "backup-missing"
	BackupExpiryHeld Kind = "backup-expiry-held"
)

// DataReplaced is the kind of a member whose data are not the ones that /sync relies on. [Catalog]
// describes it.
const DataReplaced Kind = "data-replaced"

// ProgramReplaced is the kind of an agent whose program was upgraded. [Catalog] describes it.
const ProgramReplaced Kind = "program-replaced"

// Kinds about a major upgrade. [Catalog] describes each.
const (
	FormerData        Kind = "former-data"
	UpgradeUnfinished Kind = "upgrade-unfinished"
	UpgradeFailed     Kind = "upgrade-failed"
	UpgradeKept       Kind = "upgrade-kept"
)
