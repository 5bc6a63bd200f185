// Package browser drives one tab of a headless Chromium, for the tests of the status page. They
// need a few commands of the DevTools protocol, over a pipe, so the module takes no driver.
package browser

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// timeout bounds each wait. It is a safety net on a loaded machine, not a measure of speed.
const timeout = 90 * time.Second

// Tab is a page of a browser. Its methods end the test when they fail, and are for one goroutine.
type Tab struct {
	t        testing.TB
	commands *os.File
	pipe     *os.File
	replies  *bufio.Reader
	session  string
	lastID   int
	problems []string
}

// object is a parameter list of the protocol.
type object = map[string]any

// Require skips the test unless BROWSER_TESTS is set.
func Require(t testing.TB) {
	t.Helper()
	tier.NeedAll(t)
}

// Start starts the chromium on PATH with an empty profile. The end of the test stops it, and fails
// if the page has thrown an exception or broken its content security policy.
func Start(t testing.TB) *Tab {
	t.Helper()
	Require(t)
	b := &Tab{t: t}
	theirCommands, commands, err := os.Pipe()
	b.must(err)
	replies, theirReplies, err := os.Pipe()
	b.must(err)
	b.commands, b.pipe, b.replies = commands, replies, bufio.NewReader(replies)
	cmd := exec.Command("chromium", flags(t.TempDir())...) //nolint:noctx // the cleanup ends it
	cmd.ExtraFiles = []*os.File{theirCommands, theirReplies}
	b.must(cmd.Start())
	theirCommands.Close()
	theirReplies.Close()
	t.Cleanup(func() { b.stop(cmd) })

	var target struct{ TargetID string }
	b.call("Target.createTarget", object{"url": "about:blank"}, &target)
	var attached struct{ SessionID string }
	b.call("Target.attachToTarget", object{"targetId": target.TargetID, "flatten": true}, &attached)
	b.session = attached.SessionID
	b.call("Runtime.enable", nil, nil)
	b.call("Log.enable", nil, nil)
	return b
}

// flags keep the browser off the network: it resolves no name, and asks no service of its own.
func flags(profile string) []string {
	all := []string{
		"--headless", "--remote-debugging-pipe", "--user-data-dir=" + profile, "--no-first-run", "--no-proxy-server",
		"--disable-gpu", "--disable-quic", "--disable-background-networking", "--disable-component-update",
		"--disable-sync", "--disable-dev-shm-usage", "--hide-scrollbars",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.*",
	}
	if os.Geteuid() == 0 {
		all = append(all, "--no-sandbox") // it does not start as root otherwise
	}
	return all
}

func (b *Tab) stop(cmd *exec.Cmd) {
	b.commands.Close() // the browser exits at the end of its input
	kill := time.AfterFunc(timeout, func() { _ = cmd.Process.Kill() })
	defer kill.Stop()
	if err := cmd.Wait(); err != nil {
		b.t.Errorf("stop chromium: %v", err)
	}
	b.pipe.Close()
	for _, p := range b.problems {
		b.t.Errorf("the browser reports: %s", p)
	}
}

func (b *Tab) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatalf("chromium: %v", err)
	}
}

// message is a reply or an event.
type message struct {
	ID     int
	Method string
	Params json.RawMessage
	Result json.RawMessage
	Error  *struct{ Message string }
}

// call sends a command, and decodes its reply into result unless that is nil.
func (b *Tab) call(method string, params object, result any) {
	b.t.Helper()
	b.lastID++
	raw, err := json.Marshal(struct {
		ID      int    `json:"id"`
		Session string `json:"sessionId,omitempty"`
		Method  string `json:"method"`
		Params  object `json:"params,omitempty"`
	}{b.lastID, b.session, method, params})
	b.must(err)
	_, err = b.commands.Write(append(raw, 0))
	b.must(err)
	b.must(b.pipe.SetReadDeadline(time.Now().Add(timeout)))
	for {
		raw, err := b.replies.ReadBytes(0)
		b.must(err)
		var m message
		b.must(json.Unmarshal(raw[:len(raw)-1], &m))
		switch {
		case m.Method == "Runtime.exceptionThrown",
			m.Method == "Log.entryAdded" && strings.Contains(string(m.Params), `"source":"security"`):
			b.problems = append(b.problems, string(m.Params))
		case m.ID != b.lastID:
		case m.Error != nil:
			b.t.Fatalf("chromium: %s: %s", method, m.Error.Message)
		case result != nil:
			b.must(json.Unmarshal(m.Result, result))
			return
		default:
			return
		}
	}
}

// Open loads a page.
func (b *Tab) Open(url string) {
	b.t.Helper()
	var result struct{ ErrorText string }
	if b.call("Page.navigate", object{"url": url}, &result); result.ErrorText != "" {
		b.t.Fatalf("open %s: %s", url, result.ErrorText)
	}
}

// Eval returns the value of a JavaScript expression, as text.
func (b *Tab) Eval(expression string) string {
	b.t.Helper()
	var reply struct {
		Result           struct{ Value string }
		ExceptionDetails json.RawMessage
	}
	b.call("Runtime.evaluate", object{"expression": "String(" + expression + ")"}, &reply)
	if reply.ExceptionDetails != nil {
		b.t.Fatalf("%s: %s", expression, reply.ExceptionDetails)
	}
	return reply.Result.Value
}

// Text returns the text of the elements that a CSS selector matches, one on each line.
func (b *Tab) Text(selector string) string {
	b.t.Helper()
	return b.Eval(fmt.Sprintf(`[...document.querySelectorAll(%q)].map(e => e.textContent).join("\n")`, selector))
}

// Await waits until the text of the selected elements contains want.
func (b *Tab) Await(selector, want string) {
	b.t.Helper()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	deadline := time.After(timeout)
	for !strings.Contains(b.Text(selector), want) {
		select {
		case <-tick.C:
		case <-deadline:
			b.t.Fatalf("%s does not show %q. The page:\n%s", selector, want, b.Eval("document.body.innerText"))
		}
	}
}

// Press presses and releases a key, such as "Tab" with the code 9.
func (b *Tab) Press(key string, code int) {
	b.t.Helper()
	for _, kind := range []string{"keyDown", "keyUp"} {
		b.call("Input.dispatchKeyEvent", object{"type": kind, "key": key, "windowsVirtualKeyCode": code}, nil)
	}
}

// Display sets the width of the window in pixels, and the colour scheme: "light" or "dark".
func (b *Tab) Display(width int, scheme string) {
	b.t.Helper()
	b.call("Emulation.setDeviceMetricsOverride",
		object{"width": width, "height": 500, "deviceScaleFactor": 1, "mobile": false}, nil)
	b.call("Emulation.setEmulatedMedia",
		object{"features": []object{{"name": "prefers-color-scheme", "value": scheme}}}, nil)
	b.call("Runtime.evaluate", // the page gets the event "resize" before its next frame
		object{"expression": "new Promise(requestAnimationFrame)", "awaitPromise": true}, nil)
}

// Screenshot writes the whole page to NAME.png in the folder that SCREENSHOTS names, if it is set.
func (b *Tab) Screenshot(name string) {
	b.t.Helper()
	dir := os.Getenv("SCREENSHOTS")
	if dir == "" {
		return
	}
	var shot struct{ Data []byte }
	b.call("Page.captureScreenshot", object{"captureBeyondViewport": true}, &shot)
	b.must(cmp.Or(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, name+".png"), shot.Data, 0o644)))
}
