package main

import "fmt"

// The limits of edit-config --ttl, in seconds.
const (
	minTTL = 3
	maxTTL = 24 * 3600
	// patroniMinTTL is the shortest ttl that needs no tanist.minimum_ttl.
	patroniMinTTL = 20
	// defaultTTL is the default ttl. Longer ones keep its loop_wait and retry_timeout.
	defaultTTL, defaultTimeout = 30, 10
)

// timeoutsForTTL returns ttl and the settings that must fit it, as the values of --set. One
// loop_wait and twice retry_timeout end within ttl.
func timeoutsForTTL(ttl int) ([]string, error) {
	if ttl < minTTL || ttl > maxTTL {
		return nil, refuse("--ttl must be between %d and %d seconds, and is %d", minTTL, maxTTL, ttl)
	}
	loop, minimum := defaultTimeout, "null"
	if ttl < defaultTTL {
		loop = max(ttl/5, 1)
	}
	if ttl < patroniMinTTL {
		minimum = fmt.Sprint(ttl)
	}
	return []string{
		fmt.Sprintf("ttl=%d", ttl),
		fmt.Sprintf("loop_wait=%d", loop),
		fmt.Sprintf("retry_timeout=%d", min((ttl-loop)/2, defaultTimeout)),
		"tanist.minimum_ttl=" + minimum,
	}, nil
}
