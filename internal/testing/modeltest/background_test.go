package modeltest

import (
	"context"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
)

// PostgreSQL does some work in the background, at times of its own. A standby makes restartpoints.
// A primary writes a list of running transactions every fifteen seconds, and pages whose hint bits
// it sets. This file repeats that work in the model. Each observation of a primary whose clients
// wait also makes it write an empty transaction. Those are repeated in the model when the waits are
// over.

// minRepeatedDiffs is how many observations in a row must show the same difference before it
// counts.
const minRepeatedDiffs = 10

// mirrorBackgroundWork repeats in the model what PostgreSQL has visibly done in the background: a
// restartpoint, or records that a standby has not received.
func (p *pair) mirrorBackgroundWork(want, got clusterSnapshot) bool {
	for _, x := range want.names() {
		a, b := p.comparable(want[x]), p.comparable(got[x])
		restarted := b.Checkpoint > a.Checkpoint || got[x].minRecoveryAtReplay() && !want[x].minRecoveryAtReplay()
		a.Checkpoint = b.Checkpoint
		if restarted && a == b && a.State == postgres.ControlArchiveRecovery {
			p.script = append(p.script, "(restartpoint of "+x+")")
			p.model.Restartpoint(x)
			return true
		}
	}
	for _, x := range want.names() {
		for _, y := range want.names() {
			if want.comparePositions(x, y) != "=" || got.comparePositions(x, y) != "<" {
				continue
			}
			from, _ := got[x].position()
			to, _ := got[y].position()
			noise, pages := p.real.classifyWAL(p.t.Context(), y, from, to)
			if w := got.primaryOf(y); noise && w != "" {
				return p.writeBackgroundRecord(w, pages)
			}
		}
	}
	return false
}

// differOnlyByObservations reports whether two servers differ only by the records that observations
// have caused on a primary whose clients still wait.
func (p *pair) differOnlyByObservations(got clusterSnapshot, x, y string) bool {
	from, _ := got[x].position()
	to, _ := got[y].position()
	if from.LSN > to.LSN {
		from, to, y = to, from, x
	}
	for _, n := range p.real.nodes {
		if len(n.waits) > 0 {
			only, pages := p.real.classifyWAL(p.t.Context(), y, from, to)
			return only && !pages
		}
	}
	return false
}

// mirrorUnreplicatedRecords repeats in the model the background records of a primary that no
// standby has. They put the primary beyond the point at which another server was promoted, and also
// the next server that is rewound from it. Both servers have what it wrote before that point.
func (p *pair) mirrorUnreplicatedRecords(got clusterSnapshot, o op) bool {
	found := false
	for w, was := range p.primaryPositions {
		s, here := got[w]
		isInvolved := o.server == w || (o.task.Upstream != nil && o.task.Upstream.Host == w)
		if !here || s.SQL == nil || s.SQL.InRecovery || isInvolved {
			continue // it was asked to write, or may have been
		}
		now := s.SQL.Position()
		if now.Timeline != was.Timeline {
			continue
		}
		for _, other := range got {
			if other.lineage == nil {
				continue
			}
			if point, left := other.lineage.History.SwitchPoint(was.Timeline); left {
				was.LSN = max(was.LSN, point)
			}
		}
		if now.LSN <= was.LSN {
			continue
		}
		if noise, pages := p.real.classifyWAL(p.t.Context(), w, was, now); noise {
			found = p.writeBackgroundRecord(w, pages)
			p.primaryPositions[w] = now
		}
	}
	return found
}

// writeBackgroundRecord lets the model's primary w write a background record.
func (p *pair) writeBackgroundRecord(w string, pages bool) bool {
	p.script = append(p.script, "(record of "+w+")")
	p.model.Background(w, pages)
	return p.model.Settle() == nil
}

// recordPrimaryPositions notes where the real primaries are.
func (p *pair) recordPrimaryPositions(got clusterSnapshot) {
	clear(p.primaryPositions)
	for name, s := range got {
		if s.SQL != nil && !s.SQL.InRecovery {
			p.primaryPositions[name] = s.SQL.Position()
		}
	}
}

// observeOnly observes only the named servers.
func (r *realServers) observeOnly(ctx context.Context, names map[string]postgres.Position) clusterSnapshot {
	p := clusterSnapshot{}
	for name := range names {
		p[name] = serverSnapshot{Observation: r.nodes[name].Observe(ctx)}
	}
	return p
}

// foregroundRecord matches the WAL records that a client or a task caused. pagelessRecord matches
// the background records that change no page.
var (
	foregroundRecord = regexp.MustCompile(`rmgr: Heap .* INSERT|CHECKPOINT_SHUTDOWN|END_OF_RECOVERY|SWITCH`)
	pagelessRecord   = regexp.MustCompile(
		`rmgr: Transaction|RUNNING_XACTS|CHECKPOINT_ONLINE|PARAMETER_CHANGE|FPW_CHANGE`)
)

// classifyWAL reports whether the named server's WAL between two positions has only background
// records, and whether they change pages.
func (r *realServers) classifyWAL(ctx context.Context, name string, from, to postgres.Position) (only, pages bool) {
	if from.Timeline != to.Timeline || from.LSN >= to.LSN {
		return false, false
	}
	n := r.nodes[name]
	out, err := exec.CommandContext(ctx, filepath.Join(n.bin, "pg_waldump"), "-p", filepath.Join(n.data, "pg_wal"),
		"-t", strconv.Itoa(int(to.Timeline)), "-s", from.LSN.String(), "-e", to.LSN.String()).Output()
	if err != nil || foregroundRecord.Match(out) {
		return false, false // the caller then reports the difference
	}
	for line := range strings.Lines(string(out)) {
		pages = pages || !pagelessRecord.MatchString(line)
	}
	return true, pages
}
