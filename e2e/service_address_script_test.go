//go:build linux

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// fakeIP logs each change of the address. The first one, which the callback itself makes, is lost
// at once, as if systemd-networkd had removed it.
const fakeIP = `#!/bin/sh
cd "$(dirname "$0")"
case $* in
*show*) cat address ;;
*replace*) grep -q add log && echo present >address; echo add >>log ;;
*delete*) : >address; echo delete >>log ;;
esac
`

// fakeSleep ends the script after scriptRounds rounds, with the status endedBySleep.
const fakeSleep = `#!/bin/sh
cd "$(dirname "$0")"
echo >>rounds
[ "$(grep -c '' rounds)" -lt 12 ] || exit 42
`

const scriptRounds, endedBySleep = 12, 42

// scriptHost returns a folder with all programs that the script needs, to be its whole PATH.
func scriptHost(t *testing.T) string {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"ip": fakeIP, "arping": "#!/bin/sh\necho announced\n", "pg_isready": "#!/bin/sh\n", "sleep": fakeSleep,
		"address": "", "log": "",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"curl", "cat", "dirname", "grep"} {
		program, err := exec.LookPath(name)
		if err != nil {
			pgtest.Missing(t, name+" (hint: install "+name+")")
		}
		if err := os.Symlink(program, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// runServiceAddress runs the script with an agent that gives these answers and then only errors.
// It returns the answers and the changes of the address, in their order, and the script's output.
func runServiceAddress(t *testing.T, dir, role string, answers ...int) (changes, output string) {
	log, err := os.OpenFile(filepath.Join(dir, "log"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	next := make(chan int, len(answers))
	for _, code := range answers {
		next <- code
	}
	close(next)
	agent := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		code, ok := <-next
		if !ok {
			panic(http.ErrAbortHandler)
		}
		fmt.Fprintln(log, code)
		w.WriteHeader(code)
	}))
	defer agent.Close()
	cmd := exec.CommandContext(t.Context(), "sh", "../examples/serviceaddress/service-address",
		"192.0.2.10/24", "eth0", "on_start", role, "demo")
	cmd.Env = append(os.Environ(), "PATH="+dir, "TANIST_API_URL="+agent.URL)
	out, err := cmd.CombinedOutput()
	want := 1
	if role == "primary" {
		want = endedBySleep
	}
	if cmd.ProcessState.ExitCode() != want || strings.Count(string(out), "cannot ask "+agent.URL) != 1 {
		t.Errorf("the script must say once that it cannot ask, and only a standby may fail: %v\n%s", err, out)
	}
	events, err := os.ReadFile(log.Name())
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(string(events)), " "), string(out)
}

// The address comes back only between two answers of 200.
func TestServiceAddressScript(t *testing.T) {
	t.Parallel()
	for want, answers := range map[string][]int{
		"add":                            {},
		"add 503 503":                    {503, 503},
		"add 200 add 503 delete":         {200, 503},
		"add 200 add delete":             {200},
		"add 500 503 200 add 500 delete": {500, 503, 200, 500},
	} {
		if got, _ := runServiceAddress(t, scriptHost(t), "primary", answers...); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got, _ := runServiceAddress(t, scriptHost(t), "replica"); got != "" {
		t.Errorf("a standby has changed the address: %s", got)
	}
}

// An agent of 0.7.0 does not set TANIST_API_URL, and would report a failure as callback-failed.
func TestServiceAddressOnStandbyOfOlderAgent(t *testing.T) {
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), "sh", "../examples/serviceaddress/service-address",
		"192.0.2.10/24", "eth0", "on_start", "replica", "demo")
	cmd.Env = []string{"PATH=" + scriptHost(t), "CURL_OPTIONS=--unix-socket /nonexistent"}
	if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("the script must succeed in silence: %v\n%s", err, out)
	}
}

// Clients depend on the announcements, whereas the agent is needed only to restore the address.
func TestServiceAddressIsAnnouncedWithoutTheAgent(t *testing.T) {
	t.Parallel()
	for _, hasCurl := range []bool{true, false} {
		dir := scriptHost(t)
		err := os.WriteFile(filepath.Join(dir, "address"), []byte("present"), 0o600)
		if err == nil && !hasCurl {
			err = os.Remove(filepath.Join(dir, "curl"))
		}
		if err != nil {
			t.Fatal(err)
		}
		_, out := runServiceAddress(t, dir, "primary")
		if got := strings.Count(out, "announced"); got != scriptRounds {
			t.Errorf("curl %t: %d announcements in %d rounds\n%s", hasCurl, got, scriptRounds, out)
		}
	}
}
