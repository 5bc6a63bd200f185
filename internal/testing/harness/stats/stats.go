// Package stats summarizes measurements.
package stats

import (
	"slices"
	"time"
)

// Median returns the median of values, or 0 if there are none. For an even number of values it is
// the mean of the middle two.
func Median(values []float64) float64 {
	n := len(values)
	if n == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

// Quantile returns the measurement at quantile q, from 0 (shortest) to 1 (longest), or 0 if there
// are none. It does not interpolate.
func Quantile(durations []time.Duration, q float64) time.Duration {
	n := len(durations)
	if n == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(durations))[min(int(q*float64(n)), n-1)]
}

// Duration converts seconds, the unit of the result files, to a duration.
func Duration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }
