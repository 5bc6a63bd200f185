//go:build linux

package route

import (
	"errors"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// The goals for the loss of the primary's host.
const (
	medianOutageGoal   = harness.ShortTTL + time.Second
	worstOutageGoal    = harness.ShortTTL + 2500*time.Millisecond
	afterPromotionGoal = 500 * time.Millisecond
)

// loss is what the loss of one host has cost the clients.
type loss struct {
	outage           time.Duration // of the client that waited longest
	afterPromotion   time.Duration // until the last client's first commit; 0 without a promotion
	errors, lostRows int
}

func (l loss) String() string {
	text := fmt.Sprintf("outage %.3f s, %d errors, %d lost rows", l.outage.Seconds(), l.errors, l.lostRows)
	if l.afterPromotion != 0 {
		text += fmt.Sprintf(", back %.3f s after the promotion", l.afterPromotion.Seconds())
	}
	return text
}

// summarize returns the quantile q of the times, and the sums of the counts.
func summarize(losses []loss, q float64) (sum loss) {
	var outages, delays []time.Duration
	for _, l := range losses {
		outages, delays = append(outages, l.outage), append(delays, l.afterPromotion)
		sum.errors += l.errors
		sum.lostRows += l.lostRows
	}
	sum.outage, sum.afterPromotion = stats.Quantile(outages, q), stats.Quantile(delays, q)
	return sum
}

// reportLosses prints the table, and returns what misses the goals. Replication is asynchronous, so
// rows may be lost with a primary.
func reportLosses(out io.Writer, kind testcluster.Kind, primaries, standbys []loss) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nstore\tlost host\tcount\toutage (median)\t(worst)\t"+
		"promotion to commit (median)\t(worst)\terrors\tlost rows")
	var errs []error
	check := func(what string, got, goal time.Duration) {
		if got > goal {
			errs = append(errs, fmt.Errorf("%s is %s, and the goal %s", what, got.Round(time.Millisecond), goal))
		}
	}
	if len(primaries) > 0 {
		median, worst := summarize(primaries, 0.5), summarize(primaries, 1)
		fmt.Fprintf(table, "%s\tprimary\t%d\t%.3f s\t%.3f s\t%.3f s\t%.3f s\t%d\t%d\n", kind, len(primaries),
			median.outage.Seconds(), worst.outage.Seconds(),
			median.afterPromotion.Seconds(), worst.afterPromotion.Seconds(), worst.errors, worst.lostRows)
		fmt.Fprintf(table, "\tgoal\t\t%.3f s\t%.3f s\t\t%.3f s\t\t\n",
			medianOutageGoal.Seconds(), worstOutageGoal.Seconds(), afterPromotionGoal.Seconds())
		check("the median outage", median.outage, medianOutageGoal)
		check("the worst outage", worst.outage, worstOutageGoal)
		check("the longest time from a promotion to the clients' commits", worst.afterPromotion, afterPromotionGoal)
	}
	if len(standbys) > 0 {
		median, worst := summarize(standbys, 0.5), summarize(standbys, 1)
		fmt.Fprintf(table, "%s\tstandby that leads etcd\t%d\t%.3f s\t%.3f s\t-\t-\t%d\t%d\n", kind, len(standbys),
			median.outage.Seconds(), worst.outage.Seconds(), worst.errors, worst.lostRows)
		if worst.errors > 0 || worst.lostRows > 0 {
			errs = append(errs, fmt.Errorf("lost standbys cost %d errors and %d rows", worst.errors, worst.lostRows))
		}
	}
	return errors.Join(append(errs, table.Flush())...)
}
