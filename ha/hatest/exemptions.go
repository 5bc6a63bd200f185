package hatest

// exemption names a case in which an invariant does not hold, or a fault is withheld, because
// docs/internals/claims.md promises nothing for it. A history records those that it has needed.
type exemption string

// exemptionTerms says where the documentation grants an exemption, and how far it reaches.
type exemptionTerms struct{ source, limit string }

// exemptions are all that exist.
var exemptions = map[exemption]exemptionTerms{}

func newExemption(name exemption, source, limit string) exemption {
	exemptions[name] = exemptionTerms{source, limit}
	return name
}

// Two servers accept writes.
var (
	exemptSecondPrimary = newExemption("primary-made-by-hand", "A5",
		"until both agents have had the store for W after maintenance mode")
	exemptLostPause = newExemption("primary-missed-end-of-pause", "C18",
		"the store lost maintenance mode, and a member did not know of it or of its leader, or a failover was forced")
	exemptStartAfterRestore = newExemption("primary-after-restore-of-store", "A8",
		"the winner's agent started after the restore, while the last leader was cut off; for W after the restore")
	exemptStartAfterWipe = newExemption("primary-after-wipe-in-failsafe", "A8",
		"the leader is cut off in failsafe mode, and all other agents first read the store after its wipe")
	exemptMissedRemoval = newExemption("primary-after-missed-removal", "A8",
		"the winner lacked the store from before /failsafe dropped it until the keys were lost, and waited for W")
	exemptUnknownTTL = newExemption("primary-with-unknown-ttl", "A9",
		"the store lost a leader key on which a lease or a guard still relies, and the winner has waited for "+
			"the shorter ttl that it knew")
)

// Acknowledged rows are lost.
var (
	exemptNamedCandidate = newExemption("loss-named-candidate", "C17",
		"only the member that a failover names, for a minute, while the request stands, "+
			"or until its interrupted promotion has ended")
	exemptManualBranch = newExemption("loss-branch-made-by-hand", "A5",
		"rows that either of the two branches lacks")
	exemptSyncKeyLost = newExemption("loss-sync-key-lost", "C17",
		"rows from before the store lost /sync, or brought back an earlier one")
	exemptManualSyncNames = newExemption("loss-names-set-by-hand", "risk 3",
		"commits that waited for those names, until /sync is corrected")
	exemptAsynchronous = newExemption("loss-asynchronous", "risk 1",
		"maximum_lag_on_failover, plus what each lost leader wrote in its last W + loop_wait")
	exemptUnpublished = newExemption("loss-position-unpublished", "risk 1",
		"the store lost /status or took no writes, no agent could read the position, or /failsafe lacked a member")
	exemptRestarted = newExemption("loss-after-restart", "risk 1",
		"no position was published since a restart of agent or server; maximum_lag_on_failover from the one before")
	exemptFailsafeForgotten = newExemption("loss-failsafe-position-forgotten", "risk 1",
		"only an earlier agent of the winner was told the position; maximum_lag_on_failover from /status")
	exemptForgottenTimeline = newExemption("loss-timeline-forgotten", "A8",
		"asynchronous mode; the winner's timeline is from before the store lost its keys, and above the last leader's")
	exemptLeftBehind = newExemption("loss-leader-did-not-return", "C7",
		"no member with that WAL took part for W; maximum_lag_on_failover at most, and reported as an event")
	exemptLateFormerLeader = newExemption("loss-former-leader-late", "risk 1",
		"it had given up the key, the election had lasted for W, and it had answered for at most a second")
	exemptUnreachable = newExemption("loss-standby-unreachable", "risk 1",
		"the winner's last poll of it had no answer")
	exemptNoPosition = newExemption("loss-standby-without-position", "risk 1",
		"its last answer had no exact position, and its agent was not about to start a sound server")
	exemptJustCloned = newExemption("loss-standby-just-cloned", "risk 1",
		"it answered that it had no data, at most a second after its clone had ended")
	exemptUnknownStandby = newExemption("loss-standby-unknown", "C6",
		"the winner has not read its member key yet, within 10 s of a fault")
	exemptMayNotLead = newExemption("loss-standby-may-not-lead", "C6",
		"its tags, disk, watchdog, /sync or /failsafe bar it, it has no member key, or its agent is shutting down, "+
			"or has just said so, or it was paused when it last answered, less than three seconds ago")
	exemptKeptPause = newExemption("loss-standby-kept-pause", "C6",
		"after a wipe or restore, its agent is still paused and starts no server; the election has lasted for W")
	exemptNamesake     = newExemption("loss-standby-shares-name", "A11", "while both agents run")
	exemptReplacedData = newExemption("loss-standby-data-replaced", "C6",
		"its server is stopped, and an upgrade or its rollback has given the cluster another system identifier")
)

// A client sees a row that only a crashed primary has.
var (
	exemptForgottenCrash = newExemption("row-shown-after-crash", "safety 8",
		"the agent was restarted between the crash recovery and the rewind")
	exemptCrashWithoutKey = newExemption("row-shown-without-sync-key", "safety 8",
		"the server has not run since its crash, and at its start /sync is gone, or names no standby or not this member")
	exemptOpenedByRival = newExemption("row-shown-beside-branch-by-hand", "C9",
		"a standby answers from a branch that was made by hand, and has the number of the leader's timeline")
	exemptClosedAlone = newExemption("row-shown-by-lone-leader", "safety 8",
		"it has failover slots, /sync has lost its standbys, and no other member has a key")
)

// A logical consumer gets WAL that the next leader may lack.
var exemptLoneLeader = newExemption("consumer-of-lone-leader", "safety 16",
	"a cut-off leader knew no other member when it first started as a standby")

// A standby leader confirms commits for a member of its source.
var exemptSilentSource = newExemption("name-unchecked", "A13",
	"the source did not answer before the stream, or the agent was restarted between its clone and its first start; "+
		"until the agent has led for two loop_wait and 10 s")

// The archive lacks WAL.
var exemptUnarchived = newExemption("archive-hole", "C16",
	"an operator has asked for a reinit or for maintenance mode, or a standby leader cannot reach its source")

// No commit is acknowledged while faults last. A finding must say so.
var (
	exemptMaintenance = newExemption("no-writes-maintenance", "C18", "while the cluster is paused; needs no finding")
	exemptNoCandidate = newExemption("no-writes-no-candidate", "C12",
		"no member has an agent, the store, a sound server and the right to lead (safety 3.11 may withhold it)")
	exemptLagging = newExemption("no-writes-candidates-lag", "risk 1",
		"each candidate, or the newest timeline, lacks more than maximum_lag_on_failover")
	exemptTimelineRefused = newExemption("no-writes-timeline-refused", "timeline limits",
		"the candidate has the history of a branch that left an earlier timeline, and does not start")
	exemptUnproven = newExemption("no-writes-candidates-unproven", "C17",
		"/sync and the votes within reach prove no candidate")
	exemptSyncKeyKept = newExemption("no-writes-sync-key-kept", "safety 3.8",
		"a new leader lacked the store until its lease ended, so no release has restored /sync; until it acquires again")
	exemptUndonePromotion = newExemption("no-writes-promotion-undone", "A5",
		"/status of a standby cluster has the position of a promotion by hand; until the failover that the members name")
	exemptNoStandby = newExemption("no-writes-no-standby", "safety 8",
		"strict mode or a crash asks for a standby, and none can stream")
	exemptFixedStandbys = newExemption("no-writes-standbys-fixed", "C17",
		"a leader without the store or without SQL lacks a standby that it waits for")
	exemptSlowWork = newExemption("no-writes-long-work", "C12",
		"the last leader's server starts, is promoted, or writes its shutdown checkpoint")
	exemptMayHaveLed = newExemption("no-writes-last-leader-unknown", "safety 3.2",
		"the candidate, or one that is ahead of it, has not seen the last leader, and a member's start does not end; "+
			"primary_start_timeout")
	exemptOnlyArchive = newExemption("no-writes-archive-hangs", "C12",
		"restore_command holds up a start, or a promotion that /sync does not prove")
	exemptFailsafeSilent = newExemption("no-writes-failsafe-member-silent", "C13",
		"the candidates are not in /failsafe, and one of its members reports no position")
	exemptStoreChanged = newExemption("no-writes-store-replaced", "safety 2.7",
		"the store was wiped or restored, nothing in it shows a later leader, and a member is missing")
	exemptNoSuccessor = newExemption("no-writes-sessions-refused", "C12",
		"no standby that admits sessions could take over in a switchover")
	exemptHandedOverBefore = newExemption("no-writes-sessions-refused-again", "C14",
		"the leader's agent has handed over for failing sessions before")
	exemptSharedName = newExemption("no-writes-shared-name", "A11", "while both agents, or both servers, run")
)

// No commit is acknowledged while faults last, and no finding says so.
var (
	exemptUnreportedByPatroni = newExemption("unreported-patroni-leads", "A7", "while its process runs")
	exemptUnreportedUnknown   = newExemption("unreported-cluster-unknown", "C12",
		"no agent runs, or none can know that the cluster should take writes and does not")
)

// A standby gets no WAL while faults last, or is not made synchronous.
var (
	exemptCopyInMaintenance = newExemption("no-copy-maintenance", "C18", "while the cluster is paused")
	exemptCopyOfNamesake    = newExemption("no-copy-shared-name", "A11", "while both agents, or both servers, run")
	exemptCopyUnreachable   = newExemption("no-copy-unreachable", "C12",
		"the standby has no agent, or can open no connection to the primary")
	exemptCopyUnsound = newExemption("no-copy-standby-unsound", "C12",
		"it is paused, its agent exits, its disk is full, or its server is slow or refuses logins")
	exemptCopyMissedResume = newExemption("no-copy-missed-resume", "C18",
		"it was paused when it last read the store; until it reaches the store again")
	exemptCopyArchivesFirst = newExemption("no-copy-archives-first", "C16",
		"a former primary, for five minutes in its stop and five after it")
	exemptCopyArchiveHangs = newExemption("no-copy-archive-hangs", "safety 15",
		"the standby needs a start, which waits for restore_command")
	exemptCopyUnserved   = newExemption("no-copy-wal-removed", "A10", "a new copy needs WAL that the primary lacks")
	exemptCopyStopStalls = newExemption("no-copy-stop-stalls", "safety 15",
		"the standby needs a rewind, and none of its stops is clean")
	exemptCopyWithoutStore = newExemption("no-copy-without-store", "safety 10",
		"one of the two lacks the store; in failsafe mode only for a rewind, a clone or an unlisted member")
	exemptCopySourceUnready = newExemption("no-copy-source-unready", "safety 8",
		"a rewind or a clone needs a primary that is open, and completes a checkpoint")
	exemptCopyDelayed = newExemption("no-copy-clone-delayed", "C12",
		"its clones failed before the hold, and the next waits for over 45 s; an hour at most, or until a reload")
	exemptCopyCascades = newExemption("no-copy-cascade-blocked", "C12",
		"its upstream sends nothing, and it starts, its archive hangs, the leader lacks the store, "+
			"or the model holds its replay back for that upstream")
	exemptCopyAsynchronous = newExemption("no-copy-synchronous", "risk 2",
		"the leader lacks the store or SQL, or the standby cascades, exits or lacks the store")
)

// Members wait for each other.
var (
	exemptWaitForReplay = newExemption("cycle-member-replays", "safety 15.1",
		"in vacant.undecided or vacant.stopped-first, while the awaited server has not found the end of its WAL")
	exemptTwoBranches = newExemption("cycle-of-two-branches", "safety 15.1",
		"the newer timeline lacks more than maximum_lag_on_failover, and the message names the failover to run")
	exemptBranchByHand = newExemption("cycle-after-promotion-by-hand", "safety 15.1",
		"a member that was promoted by hand waits in vacant.left-behind for the WAL of the other branch; W")
	exemptAwaitsNamesake = newExemption("cycle-through-shared-name", "A11",
		"a member waits in vacant.left-behind for WAL that another host of the awaited name has; W")
	exemptEarlierElection = newExemption("cycle-of-earlier-election", "safety 15.1",
		"one of the waits ended when a member took the leader key; for the three seconds in which it is still shown")
	exemptEndedWait = newExemption("cycle-of-ended-wait", "safety 15.1",
		"the member has stopped giving way, and only waits for others to register; until the end that it announces")
	exemptRestoredUnlisted = newExemption("cycle-after-restore", "safety 15.1",
		"the member with the restored data is not in /failsafe, no other has its WAL, and it names the failover")
)

// A wait outlasts the end that it has announced.
var exemptRegisteredRival = newExemption("wait-rival-has-registered", "safety 3.2",
	"a member that goes first has written its key meanwhile; until the end that is announced then")

// An agent exits late.
var exemptShortenedFreeze = newExemption("exit-after-shortened-freeze", "C12",
	"the simulator has ended a freeze early, but holds the agent's calls back until the planned end")

// The history ends, because no command helps. No agent can notice the first three. In the others
// no member has usable data.
var (
	exemptDuplicateTimeline = newExemption("end-duplicate-timeline", "C9",
		"a manual promotion that the winner could not know of")
	exemptHiddenRollback = newExemption("end-rollback-hidden", "A12",
		"a reverted leader leads again, and had not read the store before a standby behind its snapshot was promoted")
	exemptReservationLost = newExemption("end-reservation-lost", "A8",
		"the winner's agent started after the store had lost the reservation of the same timeline")
	exemptNewestCopyLost = newExemption("end-newest-copy-lost", "A10",
		"each copy of a standby cluster is incomplete, and the source is gone or on another branch")
	exemptNothingLeft = newExemption("end-data-and-store-lost", "C12",
		"the store of a standby cluster has lost /initialize, and no member has data or may bootstrap")
	exemptStrayTimelines = newExemption("end-no-member-starts", "timeline limits", "in a standby cluster")
)

// A healthy server is stopped.
var (
	exemptGuardInMaintenance = newExemption("stop-guard-in-maintenance", "C18",
		"its agent was frozen or lacked the key until a second ago, or carries out an order; "+
			"or the guard took its order too late")
	exemptWatchdogReset = newExemption("stop-watchdog-reset", "C3",
		"the agent was dead, frozen, or new and unable to rule out writes; the device failed; "+
			"processes outlived the postmaster or SIGKILL; or a disk hung until less than a second ago")
	exemptResetBeforeSweep = newExemption("stop-watchdog-before-sweep", "C3",
		"a new agent in maintenance mode ends the processes of a crashed server only after it has read the store")
	exemptResetOfNamesake = newExemption("stop-watchdog-name-taken", "A11",
		"an agent has died with its watchdog running, and the next one refuses to start because its name is taken")
	exemptLateDismissal = newExemption("stop-watchdog-late-agent", "A14",
		"the agent was short of CPU time during a shutdown or a kill by the guard, "+
			"and the watchdog's timeout was at most 2 s")
	exemptStopOfFormerPrimary = newExemption("stop-watchdog-former-primary", "C3",
		"the device cannot be stopped, and the stop of a former primary that has not rejoined outlasts its timeout")
	exemptDisturbedOutage = newExemption("stop-outage-with-other-fault", "C13",
		"another fault or maintenance mode fell into the outage of the store")
	exemptRaisedTTL = newExemption("stop-outage-after-raise-of-ttl", "C13",
		"the primary has a watchdog, and the members accept it for less than its lease; for W after ttl was raised")
	exemptWorkInMaintenance = newExemption("task-in-maintenance", "safety 9.1, 9.3",
		"an operator asked for it, or it completes a hand-over or a bootstrap")
)

// A fault is withheld.
var (
	exemptEndedSession = newExemption("spared-session-ended-early", "A1",
		"in a store that records no renewals, until the leader has noticed, and its server is down")
	exemptUnguarded = newExemption("spared-guard-gone", "A4", "until a new guard is armed")
	exemptResuming  = newExemption("spared-maintenance-ends", "C18", "until the primary's guard is armed again")
	exemptNewAgents = newExemption("spared-restore-of-store", "A8",
		"while an agent is down, or has not read the store")
	exemptCleanOutage = newExemption("spared-clean-outage", "C13",
		"a fault that was drawn for maintenance mode, while the store alone is meant to fail")
	exemptLastCopy = newExemption("spared-last-copy", "C17",
		"no disk is replaced while it has the only sound copy, or another was just replaced")
	exemptNoKnownTimeline = newExemption("spared-test-restore", "safety 19.5",
		"no test restore archives a timeline while /status has none, as before a leader's first renewal")
)

// exempt records that the history needs an exemption. It returns false for the empty one.
func (w *World) exempt(e exemption) bool {
	if e != "" && !w.exempted[e] {
		w.exempted[e] = true
		if w.opts.Profile != scripted {
			w.logf("exemption %s", e)
		}
	}
	return e != ""
}

// leaveToOperator ends the history in a state that no command can resolve.
func (w *World) leaveToOperator(e exemption, state string) {
	w.exempt(e)
	w.needsOperator = state
}
