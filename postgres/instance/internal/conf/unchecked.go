package conf

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/doctor/inspection"
)

// A check that could not run has neither accepted nor rejected anything. It is reported, and
// repeated until it has a result.

// recheckInterval is the least time between two attempts.
const recheckInterval = 2 * time.Second

// reviewUnchecked decides what to write while the parameters cannot be checked. A running server
// keeps its previous values, because one unknown name would make it ignore every later reload. A
// stopped one gets the new values: its start checks them, and can fall back. validation.mu is held.
func (cf *Files) reviewUnchecked(requested map[string]string, isRunning bool, cause error) (review, []string) {
	r, known := cf.beginReview(requested), review{}
	if c := cf.validation.passed; c != nil && c.major == cf.Data.Major() {
		known = c.final
	}
	var held []string
	for _, name := range slices.Sorted(maps.Keys(requested)) {
		switch value := requested[name]; {
		case r.refused[name] != "" || name == hbaKey || name == identKey:
		case hasValue(known.requested, name, value):
			copyEntry(r.granted, known.granted, name)
			copyEntry(r.refused, known.refused, name)
		case isRunning && !hasValue(r.before, name, value) && !cf.cannotWait(name):
			copyEntry(r.granted, r.before, name)
			held = append(held, name)
		}
	}
	if len(held) == 0 {
		cf.Log.Info("the parameters could not be checked; retrying", "error", cause)
		return r, nil
	}
	return r, []string{fmt.Sprintf("changes of %s %s: %v", strings.Join(held, ", "), inspection.PostponedPhrase, cause)}
}

// cannotWait reports whether replication or the safety of commits depends on a setting. PostgreSQL
// knows these names, and a reload skips an invalid value without ignoring the other lines.
func (cf *Files) cannotWait(name string) bool {
	if name == standbySlots {
		return cf.Data.Major() >= 17
	}
	return slices.Contains(alwaysCurrent, name) || isUserRecoverySetting(name)
}

func hasValue(m map[string]string, name, want string) bool {
	value, ok := m[name]
	return ok && value == want
}

// copyEntry also copies the absence of an entry.
func copyEntry(to, from map[string]string, name string) {
	delete(to, name)
	if value, ok := from[name]; ok {
		to[name] = value
	}
}

// RetryValidation repeats a check of the parameters that could not run. It does not wait.
func (cf *Files) RetryValidation() {
	v := &cf.validation
	if !v.mu.TryLock() {
		return
	}
	defer v.mu.Unlock()
	if c := v.check; c != nil && time.Since(c.began) >= recheckInterval {
		if _, err := c.result(); err != nil && !errors.Is(err, errCheckPending) {
			cf.beginCheck(c.initial)
		}
	}
}

// NeedsAdapt reports whether a check has a late result, or needs another query of the server.
func (cf *Files) NeedsAdapt() bool {
	if u := cf.unchecked.Load(); u != nil && time.Since(u.last) >= recheckInterval {
		return true
	}
	v := &cf.validation
	if !v.mu.TryLock() {
		return false
	}
	defer v.mu.Unlock()
	if v.check == v.passed {
		return false
	}
	_, err := v.check.result()
	return err == nil
}

// uncheckedByServer records that the running server could not be asked about new access rules or
// session libraries. They are written anyway, as they may be what lets the agent connect again.
type uncheckedByServer struct {
	first, last time.Time
	err         error
	before      map[string][]byte // by path: the last checked content of each unchecked access file
}

// isLasting is false for the usual cause, a server that is still starting.
func (u *uncheckedByServer) isLasting() bool { return u.last.Sub(u.first) >= time.Minute }

// noteServerChecks records the outcome of the checks of Adapt.
func (cf *Files) noteServerChecks(err error, before map[string][]byte) {
	if err == nil {
		cf.unchecked.Store(nil)
		return
	}
	u := &uncheckedByServer{first: time.Now(), last: time.Now(), err: err, before: before}
	if earlier := cf.unchecked.Load(); earlier != nil {
		u.first = earlier.first
	} else {
		cf.Log.Info("the server could not check the new settings; retrying", "error", err)
	}
	cf.unchecked.Store(u)
}
