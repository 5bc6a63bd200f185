//go:build linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// record is the outcome of a round, as a line of JSON. Times are in seconds.
type record struct {
	Seed      uint64        `json:"seed"`
	Round     int           `json:"round"`
	Mode      string        `json:"mode,omitempty"` // of replication
	Faults    []faultRecord `json:"faults"`
	Archive   bool          `json:"archive,omitempty"`
	Restarted bool          `json:"agents_restarted_before,omitempty"`
	// Healed is the time from the end of the last fault until all members streamed and a row was
	// written.
	Healed float64    `json:"healed_s"`
	Outage float64    `json:"write_outage_s"` // the longest gap of all clients together, faults included
	Acked  int        `json:"acknowledged"`
	Lost   []ackedRow `json:"lost,omitempty"`
	Two    []ackedRow `json:"two_servers,omitempty"` // commits that prove that two servers acknowledged
	Broken []string   `json:"broken,omitempty"`      // violated guarantees
	Logs   string     `json:"logs,omitempty"`        // folder, kept for a round that failed
}

// faultRecord describes a fault as it was injected.
type faultRecord struct {
	Kind   string  `json:"kind"`
	Node   string  `json:"node"`
	Leader bool    `json:"leader,omitempty"` // the node led when the round began
	At     float64 `json:"at_s"`             // after the clients had begun
	For    float64 `json:"for_s,omitempty"`
	Reply  string  `json:"reply,omitempty"` // a request's reply, or the title of a killed process
}

// ackedRow is an acknowledged row that was lost, or that a second server acknowledged.
type ackedRow struct {
	Writer   int     `json:"writer"`
	N        int64   `json:"n"`
	Server   string  `json:"server"`
	Timeline int     `json:"timeline"`
	At       float64 `json:"acknowledged_s"`
	Why      string  `json:"why,omitempty"` // the sentence that allows the loss
}

// runRound runs a round. healthy is false if the next round needs a new cluster.
func (s *cluster) runRound(ctx context.Context, o options, r round) (rec record, healthy bool) {
	rec = record{Seed: o.seed, Round: r.N, Archive: r.Archive, Restarted: r.Restarted}
	ctx, cancel := context.WithTimeoutCause(ctx, roundTimeout, fmt.Errorf("the round took %v", roundTimeout))
	defer cancel()
	m := o.modeOfRound(r.N)
	rec.Mode = m.name
	s.markLogs("round %d: %s: %+v", r.N, m.name, r)
	s.log.writeLine("# round %d: %s: %+v", r.N, m.name, r.Faults)
	err := s.prepareRound(ctx, r, m)
	if err == nil {
		err = s.startClients(ctx, r, o.slower)
	}
	if err != nil {
		rec.addViolation("before the round: %v", err)
		return rec, false
	}
	w := s.ledger.Workload
	began := w.Since()
	postmaster, _ := s.leader.Postmaster()
	hits, err := s.injectAll(ctx, r.Faults)
	if err != nil {
		rec.addViolation("%v", err)
	}
	over := w.Since()
	err = s.ledger.AwaitHealed(ctx)
	end := w.Since()
	w.Finish()
	rec.Healed = (end - over).Seconds()
	rec.measure(s, hits, w, began, end)
	if err != nil {
		rec.addViolation("not healed: %v", err)
		return rec, false
	}
	rec.checkHarmless(s, hits, postmaster)
	if m.name == asynchronous {
		s.log.writeLine(asynchronous)
	}
	losses, err := s.verifyRows(ctx, func(a writers.Ack) bool { return s.lossAllowedBy(hits, a) != "" })
	if err != nil {
		rec.addViolation("%v", err)
		return rec, false
	}
	rec.checkLosses(s, hits, losses)
	return rec, true
}

// verifyRows lists the newly lost rows, and fails if a standby's rows differ from the leader's. It
// retries, because a fault can have a late effect on a cluster that seems healthy: a server that
// could not be guarded in time is stopped.
func (s *cluster) verifyRows(ctx context.Context, mayLose judge.Excuse) (lost judge.Losses, err error) {
	for differences := 0; ; {
		leader, healed := s.c.WaitHealthy(ctx)
		if healed != nil {
			return lost, errors.Join(err, fmt.Errorf("not healed: %w", healed))
		}
		if _, err = judge.SameRows(ctx, leader, judge.LedgerRows); err == nil {
			lost, err = s.ledger.Settle(ctx, leader, mayLose)
		}
		if err == nil {
			s.log.writeRows(leader.Name, lost.Present)
		}
		if errors.Is(err, judge.ErrRowsDiffer) {
			differences++
		}
		if err == nil || differences > 1 {
			return lost, err
		}
	}
}

func (r *record) addViolation(format string, args ...any) {
	r.Broken = append(r.Broken, fmt.Sprintf(format, args...))
}

// measure records the faults, and what the clients saw.
func (r *record) measure(s *cluster, hits []*injection, w *writers.Workload, began, end time.Duration) {
	for _, h := range hits {
		r.Faults = append(r.Faults, faultRecord{
			Kind: h.Kind, Node: h.node.Name, Leader: h.node == s.leader,
			At: (h.at - began).Seconds(), For: h.For.Seconds(), Reply: h.reply,
		})
	}
	r.Acked = len(w.Acks) + len(w.Inside)
	r.Outage = writers.Longest(writers.Outages(w.Acks, began, end, 0)).Seconds()
	proof, err := s.ledger.OneWriter()
	for _, a := range proof {
		r.Two = append(r.Two, s.ackedRow(a))
	}
	if err != nil {
		r.addViolation("%v", err)
	}
	first := hits[0]
	isOnlyCommand := len(hits) == 1 && kindOf(first.Kind).component == commands
	if isOnlyCommand && first.reply != "" && !strings.HasPrefix(first.reply, "200") {
		r.addViolation("%s was refused in a healthy cluster: %s", first.Kind, first.reply)
	}
}

// checkLosses looks up the sentence that allows the loss of each row.
func (r *record) checkLosses(s *cluster, hits []*injection, losses judge.Losses) {
	for _, a := range losses.Lost {
		row := s.ackedRow(a)
		if !slices.Contains(losses.Forbidden, a) {
			row.Why = s.lossAllowedBy(hits, a)
		}
		r.Lost = append(r.Lost, row)
	}
	if err := losses.Err(); err != nil {
		r.addViolation("%v", err)
	}
}

// lossAllowedBy returns the sentence that allows the loss of a row, or "" if none does. Replication
// must be asynchronous, and a lost server must have acknowledged the row no earlier than one second
// before the faults began.
func (s *cluster) lossAllowedBy(hits []*injection, a writers.Ack) string {
	if s.mode.name != asynchronous {
		return ""
	}
	first := slices.MinFunc(hits, func(a, b *injection) int { return int(a.at - b.at) }).at
	for _, h := range hits {
		k := kindOf(h.Kind)
		if k.lossAllowedBy != "" && a.Server == slices.Index(s.c.Nodes, h.node) && a.Got > first-time.Second {
			return k.lossAllowedBy
		}
	}
	return ""
}

func (s *cluster) ackedRow(a writers.Ack) ackedRow {
	return ackedRow{
		Writer: a.Writer, N: a.N, Server: s.c.Nodes[a.Server].Name, Timeline: a.Timeline, At: a.Got.Seconds(),
	}
}
