//go:build linux

package accidents

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// planFindings adds the ways in which a running server can be unhealthy. None of them keeps the
// primary from sending its WAL, so no row may be lost.
func planFindings(add addCells) {
	const noRoom = "the disk of the data directory has no room"
	for _, a := range []accident{
		{name: "disk-full", fault: onTarget(fault.VolumeFull), expect: finds(finding.DiskFull, noRoom, otherLeads)},
		{name: "all-full", fault: (*scenario).fillAllDisks, expect: finds(finding.DiskFull, noRoom, staysPrimary)},
		{name: "disk-hangs", fault: onTarget(fault.VolumeHangs),
			expect: finds(finding.DiskHangs, "data directory hangs", otherLeads)},
		{name: "disk-read-only", fault: onTarget(fault.VolumeReadOnly),
			expect: finds(finding.DiskReadOnly, "is read-only", otherLeads)},
		{name: "server-hangs", fault: onTarget(fault.PostmasterFrozen),
			expect: finds(finding.ServerHangs, "does not answer new clients", nil)},
		{name: "checksum-failures", fault: (*scenario).damagePage,
			expect: finds(finding.ChecksumFailures, "pages on the disk are damaged", nil)},
		{name: "connections-full", fault: (*scenario).takeConnections,
			expect: finds(finding.ConnectionsFull, "ordinary clients are refused", nil)},
		{name: "no-new-sessions", fault: (*scenario).forbidForks,
			expect: finds(finding.NoNewSessions, "cannot serve new clients", nil)},
		{name: "slot-lost", fault: (*scenario).loseSlot, settings: littleWAL,
			expect: finds(finding.SlotLost, "the replication slot forgotten has lost WAL", nil)},
	} {
		add(a, primary, eventually, separateEtcd)
	}
	add(accident{
		name: "wal-full", fault: func(s *scenario) fault.Fault { return fault.DiskFull(s.walDisk) },
		expect: finds(finding.DiskFull, "the disk of pg_wal has no room", otherLeads),
	}, primary, eventually, separateEtcd|walDisk)
	add(accident{
		name: "archive-fails", fault: (*scenario).refuseWAL,
		expect: finds(finding.ArchiveFails, "the archiver fails", nil),
	}, primary, eventually, separateEtcd|archive)
	add(accident{
		name: "replay-paused", fault: onTarget(fault.ReplayPaused),
		expect: finds(finding.ReplayPaused, "replay was paused", nil),
	}, standby, eventually, separateEtcd)
	add(accident{
		name: "log-gone", fault: (*scenario).removeNeededWAL, settings: littleWAL, recloned: true,
		expect: finds(finding.LogGone, "no longer has the WAL", streamsAfterClone),
	}, standby, eventually, separateEtcd)
}

// finds expects the victim to have a finding whose message contains text, and none before the
// accident. Then it checks the agents' reaction, unless that is nil.
func finds(kind finding.Kind, text string, reaction check) expectation {
	before := func(s *scenario, ctx context.Context) error { return s.awaitNoProblem(ctx, text) }
	during := func(s *scenario, ctx context.Context) error {
		var message string
		err := awaitReport(ctx, "the finding "+string(kind), func(ctx context.Context) (err error) {
			if message, err = s.publishedProblem(ctx, text); err != nil {
				return err
			}
			return s.checkShown(ctx, kind, message)
		})
		if err != nil {
			return err
		}
		if s.note("%s after %.1f s: %s", kind, time.Since(s.began).Seconds(), message); reaction == nil {
			return nil
		}
		if err := reaction(s, ctx); err != nil {
			return err
		}
		s.note("handled after %.1f s", time.Since(s.began).Seconds())
		return nil
	}
	return expectation{fmt.Sprintf("the finding %s: %s", kind, text), before, during}
}

func awaitReport(ctx context.Context, what string, isReported func(context.Context) error) error {
	ctx, cancel := harness.WithTimeout(ctx, reportTimeout)
	defer cancel()
	return testcluster.Await(ctx, what, isReported)
}

var errNotPublished = errors.New("the member key does not report it")

// publishedProblem returns the problem in the victim's member key that contains text.
func (s *scenario) publishedProblem(ctx context.Context, text string) (string, error) {
	kv, err := s.Store.Get(ctx, s.Key("members/"+s.victim.Name))
	if err != nil || kv == nil {
		return "", errors.Join(errors.New("there is no member key"), err)
	}
	var m struct {
		Problems string `json:"tanist_ails"`
		Paused   bool   `json:"tanist_paused"`
	}
	if err := json.Unmarshal([]byte(kv.Value), &m); err != nil {
		return "", err
	}
	if m.Paused {
		m.Problems += "; WAL replay was paused manually"
	}
	for problem := range strings.SplitSeq(m.Problems, "; ") {
		if strings.Contains(problem, text) {
			return problem, nil
		}
	}
	return "", fmt.Errorf("%w: want %q, got %q", errNotPublished, text, m.Problems)
}

func (s *scenario) awaitNoProblem(ctx context.Context, text string) error {
	return awaitReport(ctx, "the end of a problem", func(ctx context.Context) error {
		problem, err := s.publishedProblem(ctx, text)
		if errors.Is(err, errNotPublished) {
			return nil
		}
		return cmp.Or(err, errors.New(problem))
	})
}

// checkShown checks that tanistctl list and the metrics report the problem too.
func (s *scenario) checkShown(ctx context.Context, kind finding.Kind, message string) error {
	if out, err := s.ask(ctx, "list"); err != nil || !strings.Contains(out, message) {
		return errors.Join(fmt.Errorf("list does not show %q: %s", message, out), err)
	}
	_, exported, err := s.victim.REST(ctx, http.MethodGet, "/metrics", nil)
	if err == nil && !regexp.MustCompile(`tanist_ailing\{.*kind="`+string(kind)+`"`).MatchString(exported) {
		err = fmt.Errorf("GET /metrics has no tanist_ailing of the kind %s", kind)
	}
	return err
}

func otherLeads(s *scenario, ctx context.Context) error {
	return awaitReport(ctx, "a new primary", func(ctx context.Context) error {
		leader, err := s.Leader(ctx)
		if err == nil && (leader == s.victim || leader != s.writer()) {
			err = errors.New("no other member accepts writes")
		}
		return err
	})
}

// staysPrimary checks the victim a few loops after it could have begun to hand over.
func staysPrimary(s *scenario, ctx context.Context) error {
	if err := harness.Sleep(ctx, s.ttl()); err != nil {
		return err
	}
	if pid, _ := s.victim.Postmaster(); pid != s.postmaster {
		return errors.New("the primary was stopped, although no standby has free space")
	}
	return awaitReport(ctx, "the same primary", func(ctx context.Context) error {
		leader, err := s.Leader(ctx)
		if err == nil && leader != s.victim {
			err = errors.New("it no longer holds the leader lease")
		}
		return err
	})
}

// streamsAfterClone allows the clone only now, or the finding would last a few milliseconds.
func streamsAfterClone(s *scenario, ctx context.Context) error {
	allow := map[string]any{"remove_data_directory_on_diverged_timelines": true}
	if err := s.PatchConfig(ctx, map[string]any{"postgresql": allow}); err != nil {
		return err
	}
	return awaitReport(ctx, "the new clone to stream", s.allStream)
}
