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

// runServiceAddress runs the script for a primary, whose agent gives these answers and then only
// errors. It returns the answers and the changes of the address, in their order.
func runServiceAddress(t *testing.T, role string, answers ...int) string {
	if _, err := exec.LookPath("curl"); err != nil {
		pgtest.Missing(t, "curl (hint: install curl)")
	}
	dir := t.TempDir()
	const nothing = "#!/bin/sh\n"
	for name, text := range map[string]string{
		"ip": fakeIP, "arping": nothing, "pg_isready": nothing, "sleep": nothing, "address": "", "log": "",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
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
	cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "TANIST_API_URL="+agent.URL)
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "cannot ask "+agent.URL) {
		t.Errorf("the script must fail once it cannot ask: %v\n%s", err, out)
	}
	events, err := os.ReadFile(log.Name())
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(string(events)), " ")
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
		if got := runServiceAddress(t, "primary", answers...); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := runServiceAddress(t, "replica"); got != "" {
		t.Errorf("a standby has changed the address: %s", got)
	}
}
