package instance

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// awaitFile waits until a file holds text.
func awaitFile(t *testing.T, path, text string) string {
	t.Helper()
	ctx, cancel := testContext()
	defer cancel()
	poll := proc.Backoff{Next: time.Millisecond, Limit: 20 * time.Millisecond}
	for {
		raw, _ := os.ReadFile(path)
		if strings.Contains(string(raw), text) {
			return string(raw)
		}
		if !poll.Wait(ctx, nil) {
			t.Fatalf("%s holds %q, never %q", path, raw, text)
		}
	}
}

func TestCallbacks(t *testing.T) {
	dir := t.TempDir()
	out := filepath.Join(dir, "out")
	mustWrite(t, filepath.Join(dir, "quick sh"), "#!/bin/sh\necho \"$@\" >> "+out+"\n")
	mustWrite(
		t, filepath.Join(dir, "slow.sh"),
		"#!/bin/sh\necho \"slow $@\" >> "+out+"\nsleep 600 &\nwait\necho survived >> "+out+"\n",
	)
	var log strings.Builder
	c := NewCallbacks("demo", slog.New(slog.NewTextHandler(&log, nil)))
	defer c.Close()

	c.Run("'"+dir+"/quick sh' first", "on_start", "replica")
	awaitFile(t, out, "first on_start replica demo\n")
	c.Run(dir+"/slow.sh", "on_role_change", "primary")
	awaitFile(t, out, "slow on_role_change primary demo\n")
	c.Run("'"+dir+"/quick sh' second", "on_stop", "primary") // ends the slow one
	if got := awaitFile(t, out, "second on_stop primary demo\n"); strings.Contains(got, "survived") {
		t.Errorf("the slow callback went on:\n%s", got)
	}

	// timeout(1) leaves the process group, and so do shells with job control.
	mustWrite(
		t, filepath.Join(dir, "apart.sh"),
		"#!/bin/sh\ntimeout 600 sh -c 'echo apart $$ >> "+out+"; sleep 600' &\nwait\n",
	)
	c.Run(dir+"/apart.sh", "on_role_change", "primary")
	fields := strings.Fields(awaitFile(t, out, "apart "))
	pid, err := strconv.Atoi(fields[len(fields)-1])
	if err != nil {
		t.Fatal(fields)
	}
	apart, err := proc.Open(pid)
	if err != nil {
		t.Fatal(err)
	}
	defer apart.Close()

	c.Run(dir+"/slow.sh", "on_role_change", "replica")
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := apart.Wait(ctx); err != nil {
		_ = apart.Signal(unix.SIGKILL)
		t.Errorf("a process that the callback before had started goes on: %v", err)
	}
	awaitFile(t, out, "slow on_role_change replica demo\n")
	c.Run("'"+dir+"/quick sh'", "on_reload", "replica")
	awaitFile(t, out, "on_reload replica demo\n")
	c.changes.mu.Lock()
	running := c.changes.running != nil
	c.changes.mu.Unlock()
	if !running {
		t.Error("a reload has ended the command that a change of role had begun")
	}
	c.Run("", "on_stop", "primary") // none is configured
	c.Run("unclosed ' quote", "on_stop", "primary")
	c.Run("/no/such/program", "on_stop", "primary")
	c.Close()
	if logged := log.String(); strings.Contains(logged, "callback failed") {
		t.Errorf("it is no failure that a newer callback ends an older one:\n%s", logged)
	}
	c.Run("'"+dir+"/quick sh' late", "on_stop", "primary")
	if raw, _ := os.ReadFile(out); strings.Contains(string(raw), "late") {
		t.Error("a callback ran after Close")
	}
}

// The last command may finish its work before Close would end it.
func TestCallbacksWait(t *testing.T) {
	dir := t.TempDir()
	out := filepath.Join(dir, "out")
	mustWrite(t, filepath.Join(dir, "last.sh"), "#!/bin/sh\nsleep 0.2\necho done >> "+out+"\n")
	mustWrite(t, filepath.Join(dir, "slow.sh"), "#!/bin/sh\necho slow >> "+out+"\nexec sleep 600\n")
	c := NewCallbacks("demo", slog.New(slog.DiscardHandler))
	defer c.Close()
	c.Wait(t.Context()) // nothing runs
	c.Run(dir+"/last.sh", "on_stop", "primary")
	c.Wait(t.Context())
	if raw, _ := os.ReadFile(out); string(raw) != "done\n" {
		t.Errorf("Wait came back before the command had ended: %q", raw)
	}
	c.Run(dir+"/slow.sh", "on_stop", "primary")
	awaitFile(t, out, "slow\n")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c.Wait(ctx) // does not hang
}

// The arguments of a callback may be secrets.
func TestCallbackArgumentsAreNotLogged(t *testing.T) {
	var log strings.Builder
	c := NewCallbacks("demo", slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
	defer c.Close()
	for _, command := range []string{"false S3", "true S3", "/nonexistent S3", "true 'S3"} {
		c.Run(command, "on_start", "primary")
		c.Wait(t.Context())
	}
	if logged := log.String(); strings.Contains(logged, "S3") || strings.Count(logged, "action=on_start") != 4 {
		t.Errorf("the log:\n%s", logged)
	}
}

// What a callback leaves running can still write when the agent has ended.
func TestCallbackOutputHasNoSecrets(t *testing.T) {
	dir := t.TempDir()
	log, err := os.Create(dir + "/log")
	if err = errors.Join(err, unix.Mkfifo(dir+"/go", 0o600)); err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	defer func(before *os.File) { os.Stderr = before }(os.Stderr)
	os.Stderr = log
	mustWrite(t, dir+"/run", "#!/bin/sh -x\ntrue --token S3\n(read x <"+dir+"/go; echo PGPASSWORD=S3 later) &\n")
	c := NewCallbacks("demo", nil)
	c.Run(dir+"/run", "on_start", "primary")
	c.Wait(t.Context())
	c.Close()
	if err := os.WriteFile(dir+"/go", []byte("\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := awaitFile(t, log.Name(), " later\n"); strings.Contains(got, "S3") || !strings.Contains(got, "--token") {
		t.Errorf("the log:\n%s", got)
	}
}

func TestCallbacksWaitStarted(t *testing.T) {
	c := NewCallbacks("main", nil)
	defer c.Close()
	c.WaitStarted(t.Context()) // nothing was asked for
	for range 3 {              // each has to end the one before
		c.Run(`sh -c "sleep 60"`, "on_role_change", "demoted")
		c.WaitStarted(t.Context())
		c.changes.mu.Lock()
		running := c.changes.running != nil
		c.changes.mu.Unlock()
		if !running {
			t.Error("the command does not run yet")
		}
	}
}

func TestFailedCallbackIsAFinding(t *testing.T) {
	c := NewCallbacks("main", nil)
	defer c.Close()
	found := map[string][]finding.Finding{}
	c.ReportTo("a", func(source string, all ...finding.Finding) { found[source] = all })
	for _, step := range []struct{ command, action, want string }{
		{"false S3", "on_start", "on_start failed for the role primary: exit status 1"},
		{"true", "on_reload", "on_start failed"},
		{"true", "on_restart", "on_start failed"},
		{"", "on_stop", "on_start failed"},
		{"", "on_start", ""},
		{"/nonexistent S3", "on_stop", "no such file"},
		{"true", "on_start", ""},
		{"true 'S3", "on_start", "cannot be parsed"},
	} {
		c.Run(step.command, step.action, "primary")
		c.Wait(t.Context())
		got := ""
		if all := found["callback"]; len(all) > 0 {
			got = all[0].Message
		}
		if !strings.Contains(got, step.want) || (got == "") != (step.want == "") || strings.Contains(got, "S3") {
			t.Errorf("after %+v: %q", step, got)
		}
	}
	c.Run(`sh -c "sleep 600"`, "on_role_change", "primary")
	c.WaitStarted(t.Context())
	c.Close()
	if all := found["callback"]; len(all) > 0 {
		t.Errorf("after a command that ran until the agent ended it: %v", all)
	}
}
