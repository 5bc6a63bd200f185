package conf

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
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
	input             map[string]string    // the validated settings; nil forces a new validation
	major             int                  // the version that has validated them
	accepted          map[string]string    // what is written, some with their previous value
	rejected          map[string]string    // by name: what was done instead, and why
	rejectedAtRuntime map[string][2]string // by name: a value that a running server rejected, and why
	previousLibraries string               // of session_preload_libraries, before the requested ones were written

	// Observations read these without waiting for mu.
	messages atomic.Pointer[[]string]          // rejected, as messages for people
	ofRules  atomic.Pointer[[]string]          // those of messages that concern the access rules
	written  atomic.Pointer[map[string]string] // same as accepted
}

// usableSettings returns s without the settings that PostgreSQL rejects, and logs each one once. A
// setting that had a previous value keeps it.
func (cf *Files) usableSettings(s postgres.Settings) postgres.Settings {
	requested := map[string]string{}
	for _, from := range []map[string]string{s.RecoveryConf, s.Parameters} {
		for name, value := range from {
			if !slices.Contains(recoveryNames, name) || isUserRecoverySetting(name) {
				requested[name] = value
			}
		}
	}
	requested[hbaKey], requested[identKey] = strings.Join(s.HBA, "\n"), strings.Join(s.Ident, "\n")
	granted := cf.acceptedSettings(requested)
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

func (cf *Files) acceptedSettings(requested map[string]string) map[string]string {
	v := &cf.validation
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.input != nil && v.major == cf.Data.Major() && maps.Equal(v.input, requested) {
		return v.accepted
	}
	before := v.rejected
	v.input, v.major = requested, cf.Data.Major()
	v.accepted, v.rejected = cf.validateSettings(requested, v.rejectedAtRuntime)
	var sentences, ofRules []string
	for _, name := range slices.Sorted(maps.Keys(v.rejected)) {
		if before[name] != v.rejected[name] {
			cf.Log.Warn("PostgreSQL rejects a setting", "setting", name, "reason", v.rejected[name])
		}
		sentence := "PostgreSQL rejects " + name + ", so " + v.rejected[name]
		sentences = append(sentences, sentence)
		if name == hbaKey || name == identKey {
			ofRules = append(ofRules, sentence)
		}
	}
	v.ofRules.Store(&ofRules)
	v.messages.Store(&sentences)
	v.written.Store(new(v.accepted))
	return v.accepted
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
	v.rejectedAtRuntime[name], v.input = [2]string{value, why}, nil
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
		v.rejectedAtRuntime, v.input = nil, nil
	}
}

// validationTimeout bounds the validation, which takes about 50 ms. After a timeout nothing is
// rejected.
const validationTimeout = 10 * time.Second

// validateSettings reduces the requested settings to those that PostgreSQL accepts. Unknown names
// hide invalid values, so it repeats the check until no error is left.
func (cf *Files) validateSettings(
	requested map[string]string, rejectedAtRuntime map[string][2]string,
) (granted, refused map[string]string) {
	granted, refused = maps.Clone(requested), map[string]string{}
	before, ours := cf.readConf()
	cf.validation.recallLibraries(before, requested[sessionLibraries])
	refuse := func(name, why string) {
		old, had := before[name]
		near := nearestValidValue(granted[name], why)
		if name == "max_wal_size" || name == "min_wal_size" {
			near = "" // PostgreSQL does not start with the minimum that it reports
		}
		switch {
		case near != "" && near != granted[name]: // as Patroni does
			granted[name], refused[name] = near, "the nearest valid value is used, "+near+": "+why
		case name == hbaKey || name == identKey:
			delete(granted, name)
			refused[name] = "the previous lines are kept: " + why
		case ours && had && old != granted[name] && refused[name] == "":
			granted[name], refused[name] = old, "the previous value is kept: "+why
		default:
			delete(granted, name)
			refused[name] = "it is left out: " + why
		}
	}
	for name, value := range requested {
		if why := syntaxProblem(name, value); why != "" {
			refuse(name, why)
		}
	}
	for name, h := range rejectedAtRuntime {
		if value, ok := requested[name]; ok && value == h[0] {
			refuse(name, h[1])
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), validationTimeout)
	defer cancel()
	for {
		complaints, err := cf.checkParameters(ctx, granted)
		if err != nil {
			cf.Log.Debug("could not validate the parameters with PostgreSQL", "error", err)
			return granted, refused
		}
		maps.DeleteFunc(complaints, func(name, _ string) bool { _, requested := granted[name]; return !requested })
		if len(complaints) == 0 {
			return granted, refused
		}
		for name, why := range complaints {
			refuse(name, why)
		}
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

// parameterErrorPattern finds the parameter that a message of PostgreSQL is about.
var parameterErrorPattern = regexp.MustCompile(`(?:LOG|ERROR|FATAL):  (.*parameter "([^"]+)".*)`)

// checkParameters asks the server program to read a file with params. It stops before it looks at
// any data.
func (cf *Files) checkParameters(
	ctx context.Context, params map[string]string,
) (complaints map[string]string, err error) {
	params = maps.Clone(params)
	delete(params, hbaKey)
	delete(params, identKey)
	if len(params) == 0 {
		return nil, nil
	}
	dir, err := os.MkdirTemp("", "tanist-conf-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	var conf bytes.Buffer
	if err := writeParameters(&conf, params); err != nil {
		return nil, err
	}
	file := filepath.Join(dir, "postgresql.conf")
	if err := os.WriteFile(file, conf.Bytes(), 0o600); err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, cf.Data.Programs.Path(program.Postgres), "-D", dir, "-C", "port",
		"-c", "log_min_messages=log", "-c", "lc_messages=C", "-c", "log_destination=stderr")
	cmd.Env = append(program.Environment(), "LC_ALL=C")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	err = cmd.Run()
	var exit *exec.ExitError
	if err == nil || !errors.As(err, &exit) {
		return nil, err
	}
	complaints = map[string]string{}
	for _, m := range parameterErrorPattern.FindAllStringSubmatch(stderr.String(), -1) {
		complaints[strings.ToLower(m[2])] = strings.ReplaceAll(m[1], fmt.Sprintf(` in file "%s"`, file), "")
	}
	for _, m := range overflow.FindAllStringSubmatch(stderr.String(), -1) {
		complaints[strings.ToLower(m[1])] += tooLarge
	}
	return complaints, nil
}
