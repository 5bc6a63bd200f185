package doctor

import (
	"context"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
)

// SlowArchiveTimeout is how long a caller without a deadline of its own waits for the archive. It
// is less than the REST API allows for a response.
const SlowArchiveTimeout = 25 * time.Second

const archiveSilent = "the archive did not answer in time"

// CheckArchiveAccess finds out, within timeout, whether the standbys among members could archive.
// Each member fetches the file that the leader has archived last. A failure counts only if another
// member succeeds: otherwise the file may have expired, or restore_command may read other data.
//
// There are no checks if the leader does not archive, or cannot say so.
func CheckArchiveAccess(
	ctx context.Context, get Get, leader string, members []dcs.Member, timeout time.Duration,
) (checks []Check) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	at := slices.IndexFunc(members, func(m dcs.Member) bool { return m.Name == leader })
	if at < 0 || len(members) == 1 {
		return nil
	}
	source := Ask(ctx, get, members[at:at+1], ArchiveProbe)[0].Archive
	if source == nil || !source.IsArchiving {
		return nil
	}
	target := ArchiveProbe.target()
	if IsArchivedFile(source.LastFile) {
		target += "&file=" + source.LastFile
	}
	replies := askAll(ctx, get, members, target)
	for _, r := range replies {
		if r.Member.Name == leader || r.HasNoChecks || !mayLead(&r.Member) && !archivesToo(r) {
			continue
		}
		check := judgeArchiveAccess(r, replies[at], replies, source.LastFile)
		for i := range check.Findings {
			if !mayLead(&r.Member) {
				check.Findings[i].Severity = finding.Info
			}
		}
		checks = append(checks, check)
	}
	return checks
}

func archivesToo(r Reply) bool { return r.Archive != nil && r.Archive.Archives }

func judgeArchiveAccess(r, leader Reply, all []Reply, file string) Check {
	name, own := r.Member.Name, r.Archive
	check := Check{Name: ArchiveAccess, Member: name}
	anyFetches := slices.ContainsFunc(all, func(o Reply) bool {
		return o.Archive != nil && o.Archive.Fetch.Outcome == Passed
	})
	unreachable := func(why string) Check {
		return check.judged("", finding.Newf(finding.ArchiveUnreachable, name,
			"%s could not archive WAL after a promotion: %s", name, why))
	}
	untested := func(why string) Check {
		return check.judged("", finding.New(finding.ArchiveUntested, "",
			"it is unknown whether a standby could archive WAL after a promotion: "+why))
	}
	isSlow := func(r Reply) bool { return r.isLate || r.Archive != nil && r.Archive.Fetch.Outcome == Unknown }
	switch {
	case isSlow(r) && isSlow(leader):
		return untested(archiveSilent + ", not even on the leader")
	case isSlow(r):
		return check.unknown(archiveSilent)
	case r.Problem != "":
		return check.unknown("%s", r.Problem)
	case own == nil:
		return check.unknown("%v", errServerSilent)
	case !own.Archives:
		return check.judged("", archiveDiffers(leader.Member.Name, name))
	case file == "":
		return untested("the leader has not archived any file yet")
	case own.Programs.Outcome == Failed:
		return check.judged("", own.Programs.Findings...)
	case own.Directory.Outcome == Failed && leader.Archive != nil && leader.Archive.Directory.Outcome == Passed:
		return unreachable(own.Directory.Detail)
	case own.Fetch.Outcome == Passed:
		return check.judged(own.Fetch.Detail)
	case own.Fetch.Outcome == Failed && anyFetches:
		return unreachable(own.Fetch.Detail)
	case own.Fetch.Outcome == Failed:
		return untested("no member can fetch the last archived file; on " + name + ", " + own.Fetch.Detail)
	case own.Directory.Outcome == Passed:
		return check.judged(own.Directory.Detail)
	}
	return untested("there is no restore_command")
}

// ArchiveFindings returns the findings of [CheckArchiveAccess], without repetitions.
func ArchiveFindings(checks []Check) []finding.Finding { return findingsOf(checks) }

func archiveDiffers(leader, standby string) finding.Finding {
	return finding.Newf(finding.ArchiveDiffers, standby,
		"the leader %s archives its WAL, but %s would not after a promotion", leader, standby)
}
