package ha

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/wrapper"
	"github.com/tanist-ha/tanist/postgres"
)

// CacheLister is an optional interface of [Postgres]. Without it, no candidate's cache is warmed.
type CacheLister interface {
	// ListCache calls each with the pages in the server's cache, the most used first, until it
	// returns false. The error wraps errors.ErrUnsupported if the server cannot list them.
	ListCache(ctx context.Context, each func(postgres.CachedPages) bool) error
}

// Warmer is an optional interface of [Peers]. Without it, no candidate's cache is warmed.
type Warmer interface {
	// Warm asks m to load pages into its cache. It answers after about a second, with how far it
	// has got. The error wraps errors.ErrUnsupported if its agent cannot do that.
	Warm(ctx context.Context, m dcs.Member, pages postgres.CachedPages) (postgres.Warmed, error)
}

const (
	// warmStallTimeout ends a warming whose candidate does not answer one request.
	warmStallTimeout = 20 * time.Second
	// warmReportInterval is the time between two reports of progress. Each is logged.
	warmReportInterval = 2 * time.Second
	pageSize           = 8 << 10 // only for display
)

// warming sends the leader's list of pages to a candidate.
type warming struct {
	peers  Warmer
	to     dcs.Member
	report func(postgres.Progress)

	pages, buffers int64             // what the candidate has loaded, and has room for; 0: not known yet
	skipped        map[string]bool   // databases that it cannot warm
	problems       map[string]string // why pages were left out, by database
}

// warm fills the cache of a candidate while the checkpoint with that id runs. A failure only leaves
// the cache cold, so it is logged and ends nothing else.
func (n *Node) warm(ctx context.Context, id uint64, a RunTask) {
	lister, canList := wrapper.As[CacheLister](n.cfg.Postgres)
	peers, canAsk := wrapper.As[Warmer](n.cfg.Peers)
	if !canList || !canAsk {
		return
	}
	if a.WarmFor > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, a.WarmFor, errors.New("the agent has to exit"))
		defer cancel()
	}
	began, reported := n.Now(), time.Time{}
	w := warming{peers: peers, to: *a.Warm, skipped: map[string]bool{}, problems: map[string]string{}}
	w.report = func(p postgres.Progress) {
		if now := n.Now(); now.Sub(reported) >= warmReportInterval {
			reported = now
			text := fmt.Sprintf("warming the cache of %s: %s", w.to.Name, p)
			n.reportPhase(ctx, id, postgres.Phase{Name: postgres.PhaseProgress, Text: text, Progress: &p})
		}
	}
	err := w.run(ctx, lister)
	if !reported.IsZero() {
		n.reportPhase(ctx, id, postgres.Phase{Name: postgres.PhaseProgress})
	}
	facts := append(w.facts(), "took", n.Now().Sub(began).Round(time.Millisecond))
	switch log := n.cfg.Logger; {
	case errors.Is(err, errors.ErrUnsupported):
		log.Info("the candidate's cache is not warmed", "candidate", w.to.Name, "cause", err)
	case err != nil && ctx.Err() != nil:
		log.Info("stopped warming the candidate's cache before it was complete",
			append(facts, "cause", context.Cause(ctx))...)
	case err != nil:
		log.Warn("could not warm the candidate's cache; continuing without that", append(facts, "error", err)...)
	case w.pages == 0:
		log.Info("the candidate's cache is not warmed", facts...)
	default:
		log.Info("the candidate's cache is warmed", facts...)
	}
}

// run ends when all pages are sent, or the candidate's cache is full.
func (w *warming) run(ctx context.Context, lister CacheLister) error {
	var errSend error
	errList := lister.ListCache(ctx, func(p postgres.CachedPages) bool {
		for errSend == nil && len(p.Files) > 0 && !w.skipped[p.Database] && !w.isFull() {
			var done int
			done, errSend = w.send(ctx, p)
			p.Files = p.Files[done:]
		}
		return errSend == nil && !w.isFull()
	})
	return cmp.Or(errSend, errList)
}

func (w *warming) isFull() bool { return w.buffers > 0 && w.pages >= w.buffers }

// send makes one request, and returns the number of files that the candidate has dealt with.
func (w *warming) send(ctx context.Context, p postgres.CachedPages) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, warmStallTimeout)
	defer cancel()
	p.Files = w.fitting(p.Files)
	got, err := w.peers.Warm(ctx, w.to, p)
	if err != nil {
		return 0, err
	}
	w.pages, w.buffers, w.skipped[p.Database] = w.pages+got.Pages, cmp.Or(got.Buffers, w.buffers), got.Files <= 0
	if got.Problem != "" {
		w.problems[p.Database] = got.Problem
	}
	if got.Pages > 0 {
		w.report(postgres.Progress{Done: w.pages * pageSize, Total: min(p.Total, w.buffers) * pageSize})
	}
	return min(max(got.Files, 0), len(p.Files)), nil
}

// fitting leaves out the files that begin beyond the candidate's room: they would evict pages that
// are used more.
func (w *warming) fitting(files []postgres.CachedFile) []postgres.CachedFile {
	room := w.buffers - w.pages
	for i := 0; w.buffers > 0 && i < len(files); i++ {
		if room -= int64(len(files[i].Blocks)); room <= 0 {
			return files[:i+1]
		}
	}
	return files
}

// facts are the attributes of the line in the log. It names the first databases with a problem.
func (w *warming) facts() []any {
	const most = 3
	facts := []any{"candidate", w.to.Name, "pages", w.pages}
	var problems []string
	for _, database := range slices.Sorted(maps.Keys(w.problems)) {
		problems = append(problems, "database "+database+": "+w.problems[database])
	}
	if more := len(problems) - most; more > 0 {
		problems = append(problems[:most], fmt.Sprintf("%d more databases", more))
	}
	if len(problems) > 0 {
		facts = append(facts, "left_out", problems)
	}
	return facts
}
