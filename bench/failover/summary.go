//go:build linux

package failover

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/jsonl"
	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
)

// Summary is the result of one case on one cluster. The outages leave out the failed rounds.
type Summary struct {
	Rounds, Failed   int
	Median, Min, Max time.Duration
	Ratio            float64 // to PostgreSQL alone; 0 if that was not measured
	Lost             int
	TwoServers       time.Duration
}

// Summaries are the results of one case on each cluster.
type Summaries struct{ Tanist, Patroni, PostgreSQL Summary }

// ReadSummaries summarizes a file that -json has written, by the name of the case.
func ReadSummaries(file string) (map[string]Summaries, error) {
	all, err := jsonl.Read[result](file)
	if err != nil {
		return nil, err
	}
	byCase := map[string][]result{}
	for _, r := range all {
		byCase[r.Case] = append(byCase[r.Case], r)
	}
	summaries := map[string]Summaries{}
	for name, results := range byCase {
		summaries[name] = Summaries{
			Tanist:     summarize(results, sideCurrent),
			Patroni:    summarize(results, sidePatroni),
			PostgreSQL: summarize(results, sideBaseline),
		}
	}
	return summaries, nil
}

func summarize(results []result, who side) Summary {
	s := Summary{Ratio: summarizeSide(results, who).baselineRatio}
	var outages []float64
	for _, r := range resultsOfSide(results, who) {
		s.Lost += r.Lost
		s.TwoServers += stats.Duration(r.Two)
		if r.Failed != "" {
			s.Failed++
		} else {
			outages = append(outages, r.Outage)
		}
	}
	if s.Rounds = len(outages); s.Rounds > 0 {
		s.Median = stats.Duration(stats.Median(outages))
		s.Min, s.Max = stats.Duration(slices.Min(outages)), stats.Duration(slices.Max(outages))
	}
	return s
}
