package conf

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// A check takes about 50 ms. Only the caller that begins one waits for it, and only briefly if a
// server runs. Replication settings wait no longer than a working check takes, and not at all once
// a check has failed.
const (
	waitWhenUrgent   = 200 * time.Millisecond
	waitWhileRunning = 3 * time.Second
	waitBeforeStart  = 10 * time.Second
	checkTimeout     = time.Minute
)

var errCheckPending = errors.New("postgres -C has not finished yet")

// parameterCheck completes a review with PostgreSQL's own verdict, in the background.
type parameterCheck struct {
	requested map[string]string
	initial   review // before PostgreSQL was asked
	major     int
	began     time.Time
	cancel    context.CancelFunc

	done  chan struct{} // closed when the rest is set
	final review
	err   error
}

// beginCheck replaces the current check. validation.mu is held.
func (cf *Files) beginCheck(r review) {
	v := &cf.validation
	if v.check != nil {
		v.check.cancel()
	}
	ctx, cancel := context.WithTimeout(context.Background(), checkTimeout)
	c := &parameterCheck{
		requested: r.requested, initial: r, major: cf.Data.Major(), began: time.Now(),
		cancel: cancel, done: make(chan struct{}),
	}
	v.check = c
	go func() {
		defer close(c.done)
		defer cancel()
		c.final, c.err = cf.completeReview(ctx, r)
	}()
}

// await waits for the result for at most limit, or at most grace once urgent is closed.
func (c *parameterCheck) await(limit, grace time.Duration, urgent <-chan struct{}) {
	for {
		select {
		case <-c.done:
			return
		case <-time.After(limit - time.Since(c.began)):
			return
		case <-urgent:
			limit, urgent = grace, nil
		}
	}
}

// runCheck begins a check, and waits as long as the server can afford. validation.mu is held.
func (cf *Files) runCheck(r review, own map[string]string, isRunning bool) {
	v, grace := &cf.validation, waitWhenUrgent
	if v.check != nil {
		if _, err := v.check.result(); err != nil {
			grace = 0
		}
	}
	cf.beginCheck(r)
	names, areOurs := own[syncNames]
	slots, hasSlots := r.requested[standbySlots]
	switch {
	case !isRunning:
		v.check.await(waitBeforeStart, 0, nil)
	case areOurs && names != r.before[syncNames],
		hasSlots && cf.cannotWait(standbySlots) && slots != r.before[standbySlots]:
		v.check.await(grace, 0, nil)
	default:
		var urgent <-chan struct{}
		if done := v.superseded.Load(); done != nil {
			urgent = *done
		}
		v.check.await(cmp.Or(v.patience, waitWhileRunning), grace, urgent)
	}
}

// result does not wait. With an error, the review grants nothing.
func (c *parameterCheck) result() (review, error) {
	select {
	case <-c.done:
		return c.final, c.err
	default:
		return review{}, errCheckPending
	}
}

// completeReview refuses what PostgreSQL rejects. Unknown names hide invalid values, so it asks
// until PostgreSQL has accepted the rest.
func (cf *Files) completeReview(ctx context.Context, r review) (review, error) {
	r.granted, r.refused = maps.Clone(r.granted), maps.Clone(r.refused)
	for {
		complaints, err := cf.checkParameters(ctx, r.granted)
		if err != nil {
			return review{}, err
		}
		if len(complaints) == 0 {
			return r, nil
		}
		for name, why := range complaints {
			r.refuse(name, why)
		}
	}
}

// checkParameters has the server binary read params. It returns neither complaints nor an error
// only if PostgreSQL has accepted them.
func (cf *Files) checkParameters(ctx context.Context, params map[string]string) (map[string]string, error) {
	params = maps.Clone(params)
	delete(params, hbaKey)
	delete(params, identKey)
	if len(params) == 0 {
		return nil, nil
	}
	first, second := cf.checkInMemory, cf.checkOnDisk
	if _, err := os.Stat("/sys/fs/selinux/enforce"); err == nil { // its policy would log a denial each time
		first, second = second, first
	}
	complaints, err := first(ctx, params)
	if err == nil || ctx.Err() != nil {
		return complaints, err
	}
	complaints, errSecond := second(ctx, params) // seccomp may forbid a file in memory, and a disk may be full
	return complaints, withFirstCause(err, errSecond)
}

// withFirstCause adds to the error of the fallback why that was needed. It leaves out the name of
// the temporary file, which would change the finding with each attempt.
func withFirstCause(first, fallback error) error {
	if errno, ok := errors.AsType[unix.Errno](first); ok && fallback != nil && !errors.Is(fallback, errno) {
		return fmt.Errorf("write the file for postgres -C: %w; the fallback fails too: %w", errno, fallback)
	}
	return fallback
}

// checkInMemory needs neither a writable directory nor free space. A pipe would not do, because
// PostgreSQL reads the file twice.
func (cf *Files) checkInMemory(ctx context.Context, params map[string]string) (map[string]string, error) {
	fd, err := unix.MemfdCreate("postgresql.conf", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create a file in memory: %w", err)
	}
	file := os.NewFile(uintptr(fd), "/proc/self/fd/3") // its name in the child process
	defer file.Close()
	return cf.checkFile(ctx, file, params)
}

func (cf *Files) checkOnDisk(ctx context.Context, params map[string]string) (map[string]string, error) {
	file, err := os.CreateTemp(cf.Data.StateDir, ".tanist-check-")
	if err != nil {
		return nil, fmt.Errorf("create a file for postgres -C: %w", err)
	}
	defer os.Remove(file.Name())
	defer file.Close()
	return cf.checkFile(ctx, file, params)
}

// endMarker ends the file, and postgres -C fails unless it has read it. Otherwise any parameters
// would pass where SELinux has replaced the file's descriptor with the null device.
const endMarker = "tanist.checked"

// checkFile writes params into file. With -C, PostgreSQL exits before it looks at any data.
func (cf *Files) checkFile(ctx context.Context, file *os.File, params map[string]string) (map[string]string, error) {
	var conf, stderr bytes.Buffer
	if err := writeParameters(&conf, params); err != nil {
		return nil, err
	}
	conf.WriteString(endMarker + " = on\n")
	if _, err := file.WriteAt(conf.Bytes(), 0); err != nil {
		return nil, fmt.Errorf("write the file for postgres -C: %w", err)
	}
	cmd := exec.CommandContext(ctx, cf.Data.Programs.Path(program.Postgres), "-D", "/", "-C", endMarker,
		"-c", "config_file="+file.Name(),
		"-c", "log_min_messages=log", "-c", "lc_messages=C", "-c", "log_destination=stderr")
	cmd.Env, cmd.ExtraFiles = append(program.Environment(), "LC_ALL=C"), []*os.File{file}
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	err := cmd.Run()
	if cmd.ProcessState != nil && cmd.ProcessState.Success() {
		return nil, nil
	}
	complaints := complaintsIn(strings.ReplaceAll(stderr.String(), ` in file "`+file.Name()+`"`, ""))
	maps.DeleteFunc(complaints, func(name, _ string) bool { _, isOurs := params[name]; return !isOurs })
	if len(complaints) == 0 {
		output := cmp.Or(redact.Text(program.LastOf(stderr.Bytes())), "no output")
		return nil, fmt.Errorf("postgres -C: %w: %s", cmp.Or(ctx.Err(), err), output)
	}
	return complaints, nil
}

// parameterErrorPattern finds the parameter that a message of PostgreSQL is about.
var parameterErrorPattern = regexp.MustCompile(`(?:LOG|ERROR|FATAL):  (.*parameter "([^"]+)".*)`)

// complaintsIn returns PostgreSQL's messages by the name of their parameter.
func complaintsIn(output string) map[string]string {
	complaints := map[string]string{}
	for _, m := range parameterErrorPattern.FindAllStringSubmatch(output, -1) {
		complaints[strings.ToLower(m[2])] = m[1]
	}
	for _, m := range overflow.FindAllStringSubmatch(output, -1) {
		complaints[strings.ToLower(m[1])] += tooLarge
	}
	return complaints
}
