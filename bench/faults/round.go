//go:build linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// record is what came of a round, as a line of JSON. Times are in seconds.
type record struct {
	Seed      uint64   `json:"seed"`
	Round     int      `json:"round"`
	Mode      string   `json:"mode,omitempty"` // of replication
	Faults    []played `json:"faults"`
	Archive   bool     `json:"archive,omitempty"`
	Restarted bool     `json:"agents_restarted_before,omitempty"`
	// after the end of the last fault, until all members streamed and a row was written
	Healed float64  `json:"healed_s"`
	Outage float64  `json:"write_outage_s"` // the longest silence of all clients together, faults included
	Acked  int      `json:"acknowledged"`
	Lost   []loss   `json:"lost,omitempty"`
	Two    []loss   `json:"two_servers,omitempty"` // commits that prove that two servers acknowledged
	Broken []string `json:"broken,omitempty"`      // promises
	Logs   string   `json:"logs,omitempty"`        // folder, kept for a round that failed
}

// played is a fault as it was.
type played struct {
	Kind   string  `json:"kind"`
	Node   string  `json:"node"`
	Leader bool    `json:"leader,omitempty"` // the node led when the round began
	At     float64 `json:"at_s"`             // after the clients had begun
	For    float64 `json:"for_s,omitempty"`
	Reply  string  `json:"reply,omitempty"` // of a command; of a killed process its title
}

// loss is an acknowledged row.
type loss struct {
	Writer   int     `json:"writer"`
	N        int64   `json:"n"`
	Server   string  `json:"server"`
	Timeline int     `json:"timeline"`
	At       float64 `json:"acknowledged_s"`
	Why      string  `json:"why,omitempty"` // the sentence that allows the loss
}

// run plays a round. healthy is false when the next one needs another cluster.
func (s *stage) run(ctx context.Context, o options, r round) (rec record, healthy bool) {
	rec = record{Seed: o.seed, Round: r.N, Archive: r.Archive, Restarted: r.Restarted}
	ctx, cancel := context.WithTimeoutCause(ctx, patience, fmt.Errorf("the round took %v", patience))
	defer cancel()
	m := o.turn(r.N)
	rec.Mode = m.name
	s.mark("round %d: %s: %+v", r.N, m.name, r)
	s.ledger.log.line("# round %d: %s: %+v", r.N, m.name, r.Faults)
	if err := s.begin(ctx, r, m); err != nil {
		rec.broke("before the round: %v", err)
		return rec, false
	}
	w, err := s.ledger.write(ctx, s, r, o.slower)
	if err != nil {
		rec.broke("before the round: %v", err)
		return rec, false
	}
	if err := s.reader.await(ctx); err != nil {
		w.Finish()
		rec.broke("before the round: %v", err)
		return rec, false
	}
	began := w.Since()
	hits, err := s.play(ctx, w, r.Faults)
	if err != nil {
		rec.broke("%v", err)
	}
	over := w.Since()
	err = s.heal(ctx, w)
	end := w.Since()
	w.Finish()
	rec.Healed = (end - over).Seconds()
	rec.measure(s, hits, w, began, end)
	if err != nil {
		rec.broke("not healed: %v", err)
		return rec, false
	}
	if m.name == asynchronous {
		s.ledger.log.line(asynchronous)
	}
	lost, err := s.audit(ctx)
	if err != nil {
		rec.broke("%v", err)
		return rec, false
	}
	rec.judge(s, hits, lost)
	return rec, true
}

// audit lists the rows that are lost since this round, and fails if a standby has others than the
// leader. The last consequence of a fault may come when all seems well (a server that nobody could
// guard in time is stopped): then it begins anew.
func (s *stage) audit(ctx context.Context) (lost []writers.Ack, err error) {
	for differences := 0; ; {
		leader, healed := s.c.WaitHealthy(ctx)
		if healed != nil {
			return nil, errors.Join(err, fmt.Errorf("not healed: %w", healed))
		}
		if err = s.ledger.same(ctx, s.c, leader); err == nil {
			lost, err = s.ledger.lost(ctx, s.c, leader)
		}
		if errors.Is(err, errOtherRows) {
			differences++
		}
		if err == nil || differences > 1 {
			return lost, err
		}
	}
}

func (r *record) broke(format string, args ...any) {
	r.Broken = append(r.Broken, fmt.Sprintf(format, args...))
}

// measure notes what was done, and what the clients saw.
func (r *record) measure(s *stage, hits []*hit, w *writers.Workload, began, end time.Duration) {
	for _, h := range hits {
		r.Faults = append(r.Faults, played{h.Kind, h.node.Name, h.node == s.leader, (h.at - began).Seconds(), h.For.Seconds(), h.reply})
	}
	r.Acked = len(w.Acks) + len(w.Inside)
	r.Outage = writers.Longest(writers.Outages(w.Acks, began, end, 0)).Seconds()
	for _, a := range s.ledger.add(w) {
		r.Two = append(r.Two, s.loss(a))
	}
	if len(r.Two) > 0 {
		r.broke("two servers acknowledged: %d commits prove it", len(r.Two))
	}
	if alone := hits[0]; len(hits) == 1 && kindOf(alone.Kind).hits == commands && alone.reply != "" && !strings.HasPrefix(alone.reply, "200") {
		r.broke("%s was refused in a healthy cluster: %s", alone.Kind, alone.reply)
	}
}

// judge looks for the sentence that allows the loss of each row.
func (r *record) judge(s *stage, hits []*hit, lost []writers.Ack) {
	forbidden := 0
	for _, a := range lost {
		row := s.loss(a)
		if row.Why = s.allowed(hits, a); row.Why == "" {
			forbidden++
		}
		r.Lost = append(r.Lost, row)
	}
	if forbidden > 0 {
		r.broke("%d acknowledged rows are lost that nothing allows to be lost", forbidden)
	}
}

// allowed finds the sentence: replication was asynchronous, and the row was acknowledged by a
// server that was lost, and in the last second before the faults began or later.
func (s *stage) allowed(hits []*hit, a writers.Ack) string {
	if s.mode.name != asynchronous {
		return ""
	}
	first := slices.MinFunc(hits, func(a, b *hit) int { return int(a.at - b.at) }).at
	for _, h := range hits {
		if k := kindOf(h.Kind); k.loses != "" && a.Server == slices.Index(s.c.Nodes, h.node) && a.Got > first-time.Second {
			return k.loses
		}
	}
	return ""
}

func (s *stage) loss(a writers.Ack) loss {
	return loss{Writer: a.Writer, N: a.N, Server: s.c.Nodes[a.Server].Name, Timeline: a.Timeline, At: a.Got.Seconds()}
}
