package conf

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// The keys under which the lines of pg_hba.conf and pg_ident.conf are kept among the parameters.
const (
	hbaKey   = "pg_hba"
	identKey = "pg_ident"
)

// validation caches which of the user's settings the installed PostgreSQL accepts. One unknown name
// or invalid value makes it reject the whole file: later changes would have no effect, and the
// server would not start again.
type validation struct {
	mu                sync.Mutex           // held during validation
	check             *parameterCheck      // the last one that was begun, or nil
	passed            *parameterCheck      // the last one whose result was used, or nil
	isOutdated        bool                 // check must be repeated, even for the same settings
	rejected          map[string]string    // by name: what was done instead, and why
	rejectedAtRuntime map[string][2]string // by name: a value that a running server rejected, and why
	previousLibraries string               // of session_preload_libraries, before the requested ones were written

	patience   time.Duration                   // replaces waitWhileRunning in tests
	superseded atomic.Pointer[<-chan struct{}] // of the current Adapt, or nil

	// Observations read these without waiting for mu.
	messages   atomic.Pointer[[]string]          // rejected, as messages for people
	ofRules    atomic.Pointer[[]string]          // those of messages that concern the access rules
	written    atomic.Pointer[map[string]string] // what was granted
	controlled atomic.Pointer[map[string]string] // Settings.Controlled
}

// usableSettings returns s without the settings that PostgreSQL rejects, and logs each one once. A
// setting that had a previous value keeps it.
func (cf *Files) usableSettings(s postgres.Settings) postgres.Settings {
	cf.validation.controlled.Store(&s.Controlled)
	requested := map[string]string{}
	for _, from := range []map[string]string{s.RecoveryConf, s.Parameters} {
		for name, value := range from {
			if !slices.Contains(recoveryNames, name) || isUserRecoverySetting(name) {
				requested[name] = value
			}
		}
	}
	requested[hbaKey], requested[identKey] = strings.Join(s.HBA, "\n"), strings.Join(s.Ident, "\n")
	own := map[string]string{}
	if names, isSet := requested[syncNames]; isSet && s.OwnSyncNames { // commits wait for this change
		own[syncNames] = names
		delete(requested, syncNames)
	}
	granted := maps.Clone(cf.acceptedSettings(requested, own))
	maps.Copy(granted, own)
	keep := func(from map[string]string) map[string]string {
		kept := map[string]string{}
		for name := range from {
			if value, ok := granted[name]; ok {
				kept[name] = value
			}
		}
		return kept
	}
	s.Parameters, s.RecoveryConf = keep(s.Parameters), keep(s.RecoveryConf)
	if _, ok := granted[hbaKey]; !ok {
		s.HBA = nil // the file stays as it is
	}
	if _, ok := granted[identKey]; !ok {
		s.Ident = nil
	}
	return s
}

func (cf *Files) acceptedSettings(requested, own map[string]string) map[string]string {
	v, isRunning := &cf.validation, cf.Running()
	v.mu.Lock()
	defer v.mu.Unlock()
	if c := v.check; c == nil || v.isOutdated || c.major != cf.Data.Major() || !maps.Equal(c.requested, requested) {
		cf.runCheck(cf.beginReview(requested), own, isRunning)
		v.isOutdated = false
	}
	var sentences, ofRules []string
	r, err := v.check.result()
	if err == nil {
		v.passed = v.check
	} else {
		r, sentences = cf.reviewUnchecked(requested, isRunning, err)
	}
	for _, name := range slices.Sorted(maps.Keys(r.refused)) {
		if v.rejected[name] != r.refused[name] {
			cf.Log.Warn("PostgreSQL rejects a setting", "setting", name, "reason", r.refused[name])
		}
		sentence := "PostgreSQL rejects " + name + ", so " + r.refused[name]
		sentences = append(sentences, sentence)
		if name == hbaKey || name == identKey {
			ofRules = append(ofRules, sentence)
		}
	}
	v.rejected = r.refused
	v.ofRules.Store(&ofRules)
	v.messages.Store(&sentences)
	v.written.Store(&r.granted)
	return r.granted
}

// recordRejection notes that a running server has refused the value of a setting.
func (v *validation) recordRejection(name, value, why string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.rejectedAtRuntime[name][0] == value {
		return
	}
	if v.rejectedAtRuntime == nil {
		v.rejectedAtRuntime = map[string][2]string{}
	}
	v.rejectedAtRuntime[name], v.isOutdated = [2]string{value, why}, true
}

// recallLibraries puts the previous session_preload_libraries into written, if the requested ones
// have replaced them there. A start writes them before a server can check them. v.mu is held.
func (v *validation) recallLibraries(written map[string]string, requested string) {
	if value := written[sessionLibraries]; value != requested {
		v.previousLibraries = value
	} else if v.previousLibraries != "" {
		written[sessionLibraries] = v.previousLibraries
	}
}

// hasRejected reports whether a running server has refused these lines of an access file.
func (v *validation) hasRejected(name string, lines []string) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return len(lines) > 0 && v.rejectedAtRuntime[name][0] == strings.Join(lines, "\n")
}

// clearRejections allows a new check by the running server: a missing library may exist by now.
func (v *validation) clearRejections() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.rejectedAtRuntime) > 0 {
		v.rejectedAtRuntime, v.isOutdated = nil, true
	}
}

// review sorts the requested settings into those that are written and those that are not.
type review struct {
	requested map[string]string
	before    map[string]string // what an agent has last written into postgresql.conf
	granted   map[string]string // what is written, some with their previous value
	refused   map[string]string // by name: what was done instead, and why
}

// beginReview refuses what is known to be wrong without running PostgreSQL. validation.mu is held.
func (cf *Files) beginReview(requested map[string]string) review {
	before, ours := cf.readConf()
	cf.validation.recallLibraries(before, requested[sessionLibraries])
	r := review{requested: requested, granted: maps.Clone(requested), refused: map[string]string{}}
	if ours {
		r.before = before
	}
	for name, value := range requested {
		if why := syntaxProblem(name, value); why != "" {
			r.refuse(name, why)
		}
	}
	for name, h := range cf.validation.rejectedAtRuntime {
		if value, ok := requested[name]; ok && value == h[0] {
			r.refuse(name, h[1])
		}
	}
	return r
}

func (r review) refuse(name, why string) {
	old, had := r.before[name]
	near := nearestValidValue(r.granted[name], why)
	if name == "max_wal_size" || name == "min_wal_size" {
		near = "" // PostgreSQL does not start with the minimum that it reports
	}
	switch {
	case near != "" && near != r.granted[name]: // as Patroni does
		r.granted[name], r.refused[name] = near, "the nearest valid value is used, "+near+": "+why
	case name == hbaKey || name == identKey:
		delete(r.granted, name)
		r.refused[name] = "the previous lines are kept: " + why
	case had && old != r.granted[name] && r.refused[name] == "":
		r.granted[name], r.refused[name] = old, "the previous value is kept: "+why
	default:
		delete(r.granted, name)
		r.refused[name] = "it is left out: " + why
	}
}

// syntaxProblem says why a setting cannot be a line of the file, or returns "". PostgreSQL would
// not name it in its message.
func syntaxProblem(name, value string) string {
	if slices.Contains([]string{"include", "include_if_exists", "include_dir"}, name) {
		return "it is an include directive, not a parameter; list the parameters of that file here"
	}
	if _, err := postgres.FormatGUC(name, value); err != nil {
		return err.Error()
	}
	return ""
}

// LeftOut returns the messages about settings that are not in force.
func (cf *Files) LeftOut() []string {
	var all []string
	if s := cf.validation.messages.Load(); s != nil {
		all = append(all, *s...)
	}
	if u := cf.unchecked.Load(); u != nil && u.isLasting() {
		all = append(all, "a setting may not be in force: "+u.err.Error())
	}
	if b := cf.fallback.Load(); b != nil && b.hasStarted {
		all = append(all, b.String())
	}
	return all
}

// RejectedRules returns the messages of LeftOut that concern pg_hba.conf or pg_ident.conf.
func (cf *Files) RejectedRules() []string {
	if s := cf.validation.ofRules.Load(); s != nil {
		return *s
	}
	return nil
}
