//go:build linux

package large

import (
	"fmt"
	"io"
	"slices"

	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
)

// result is one round, as a line of JSON. Times are in seconds.
type result struct {
	plan
	Rate         int     `json:"rate"`
	Dirty        int     `json:"dirty_pages"`    // before the event
	Recovery     int64   `json:"recovery_bytes"` // WAL since the last checkpoint, before the event
	Until        float64 `json:"until_s"`        // from the event to the outage
	Outage       float64 `json:"outage_s"`       // from the signal to the next server's first commit
	Steps        steps   `json:"steps,omitzero"`
	Backlog      int64   `json:"backlog_bytes"` // the most that the standby had to replay in the outage
	Cached       float64 `json:"cached"`        // share of the hot pages that is cached after it
	HandedOver   bool    `json:"handed_over"`
	Rejoin       float64 `json:"rejoin_s"` // from the end of the outage until the other member streams
	Acknowledged int     `json:"acknowledged"`
	Lost         int     `json:"lost"`
	Two          float64 `json:"two_servers_s"`
	Throughput   []int   `json:"commits_per_second"` // the event is at the index of `before`
}

func (r result) isSafe() bool { return r.Lost == 0 && r.Two == 0 }

func (r result) String() string {
	text := fmt.Sprintf("%s, %s, %s %d: outage %.2f s after %.1f s; %d dirty pages, %.0f %% cached, %d rows lost",
		r.System, r.Mode, r.Event, r.Round, r.Outage, r.Until, r.Dirty, 100*r.Cached, r.Lost)
	if s := r.Steps; r.Event.isPlanned() {
		return text + fmt.Sprintf("; sessions %.2f, shutdown %.2f (%d pages), between %.2f, promotion %.2f",
			s.Sessions, s.Shutdown, s.Pages, s.Between, s.Promotion)
	}
	return text + fmt.Sprintf("; %d MB to recover, handed over: %t", r.Recovery>>20, r.HandedOver)
}

// series is the rounds of one system, mode and event.
type series []result

func seriesOf(results []result, m mode, e event, s system) series {
	return slices.DeleteFunc(slices.Clone(results), func(r result) bool { return r.plan != plan{m, e, s, r.Round} })
}

func (s series) values(of func(result) float64) (values []float64) {
	for _, r := range s {
		values = append(values, of(r))
	}
	return values
}

func (s series) median(of func(result) float64) float64 { return stats.Median(s.values(of)) }

func (s series) handedOver() series {
	return slices.DeleteFunc(slices.Clone(s), func(r result) bool { return !r.HandedOver })
}

func outage(r result) float64 { return r.Outage }

func rejoin(r result) float64 { return r.Rejoin }

// spread is the median with the shortest and the longest round.
func (s series) spread(of func(result) float64) string {
	if len(s) == 0 {
		return ""
	}
	all := s.values(of)
	return fmt.Sprintf("%.2f s (%.2f to %.2f)", stats.Median(all), slices.Min(all), slices.Max(all))
}

// report prints the tables as Markdown. Its error says that a round was not safe.
func report(out io.Writer, results []result) error {
	printOutages(out, results)
	printPlanned(out, results)
	printRejoins(out, results)
	printVariants(out, results)
	var acknowledged, lost, unsafe int
	for _, r := range results {
		acknowledged, lost = acknowledged+r.Acknowledged, lost+r.Lost
		if !r.isSafe() {
			unsafe++
		}
	}
	fmt.Fprintf(out, "\n%d rounds, with a median of %.0f dirty pages: %d of %d acknowledged rows lost.\n",
		len(results), series(results).median(func(r result) float64 { return float64(r.Dirty) }), lost, acknowledged)
	if unsafe > 0 {
		return fmt.Errorf("%d rounds lost rows or had two primaries", unsafe)
	}
	return nil
}

func printOutages(out io.Writer, results []result) {
	fmt.Fprint(out, "\n| event | replication | rate | tanist | Patroni | ratio | handed over |\n"+
		"| --- | --- | --- | --- | --- | --- | --- |\n")
	for _, m := range modes {
		for _, e := range events {
			ours, theirs := seriesOf(results, m, e, tanist), seriesOf(results, m, e, patroni)
			if len(ours) == 0 {
				continue
			}
			var ratio string
			if len(theirs) > 0 {
				ratio = fmt.Sprintf("%.2f", ours.median(outage)/theirs.median(outage))
			}
			fmt.Fprintf(out, "| %s | %s | %d | %s | %s | %s | %d of %d |\n",
				e, m, ours[0].Rate, ours.spread(outage), theirs.spread(outage), ratio,
				len(ours.handedOver()), len(ours))
		}
	}
}

func printPlanned(out io.Writer, results []result) {
	fmt.Fprint(out, "\n| event | replication | system | prepared for | pages at the stop | to replay | "+
		"hot pages cached | PostgreSQL's share |\n| --- | --- | --- | --- | --- | --- | --- | --- |\n")
	for _, m := range modes {
		for _, e := range []event{switchover, stop} {
			for _, who := range []system{tanist, patroni} {
				s := seriesOf(results, m, e, who)
				if len(s) == 0 {
					continue
				}
				fmt.Fprintf(out, "| %s | %s | %s | %.1f s | %.0f | %.2f MB | %.0f %% | %.0f %% |\n", e, m, who,
					s.median(func(r result) float64 { return max(r.Until, 0) }),
					s.median(func(r result) float64 { return float64(r.Steps.Pages) }),
					s.median(func(r result) float64 { return float64(r.Backlog) / 1e6 }),
					s.median(func(r result) float64 { return 100 * r.Cached }),
					s.median(func(r result) float64 { return 100 * r.Steps.own() / r.Outage }))
			}
		}
	}
}

// printRejoins covers only the rounds in which the primary has changed.
func printRejoins(out io.Writer, results []result) {
	results = series(results).handedOver()
	fmt.Fprint(out, "\n| the former primary streams again after | replication | tanist | Patroni |\n"+
		"| --- | --- | --- | --- |\n")
	for _, m := range modes {
		for _, e := range []event{switchover, crash, crashLong} {
			ours, theirs := seriesOf(results, m, e, tanist), seriesOf(results, m, e, patroni)
			if len(ours) > 0 {
				fmt.Fprintf(out, "| %s | %s | %s | %s |\n", e, m, ours.spread(rejoin), theirs.spread(rejoin))
			}
		}
	}
}

// printVariants compares the rounds of -against, -cascade and -buffers with the plain ones.
func printVariants(out io.Writer, results []result) {
	if !slices.ContainsFunc(results, func(r result) bool { return r.System != tanist && r.System != patroni }) {
		return
	}
	fmt.Fprint(out, "\n| event | replication | system | outage | handed over | streams again after |\n"+
		"| --- | --- | --- | --- | --- | --- |\n")
	for _, m := range modes {
		for _, e := range events {
			for _, who := range []system{tanist, earlier, cascaded, baseline} {
				if s := seriesOf(results, m, e, who); len(s) > 0 {
					fmt.Fprintf(out, "| %s | %s | %s | %s | %d of %d | %s |\n",
						e, m, who, s.spread(outage), len(s.handedOver()), len(s), s.handedOver().spread(rejoin))
				}
			}
		}
	}
}
