package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/version"
)

// scratch is a file system in memory, which only the tests' mount namespace sees.
const scratch = "/run"

var mountScratch = sync.OnceValue(func() error { return syscall.Mount("tmpfs", scratch, "tmpfs", 0, "mode=755") })

// distDir returns the folder that `make dist` has made, and skips the test if there is none.
func distDir(t *testing.T) string {
	t.Helper()
	dir := os.Getenv("TANIST_DIST")
	if dir == "" {
		t.Skip("takes minutes, and needs root and a Debian mirror: run make test-dist")
	}
	if os.Getpid() != 1 {
		t.Fatal("these tests change mounts and networks, so they need namespaces of their own: run make test-dist")
	}
	if err := mountScratch(); err != nil {
		t.Fatal(err)
	}
	return dir
}

var buildEarlier = sync.OnceValue(func() error {
	cmd := exec.Command("go", "run", "./packaging", "-o", scratch+"/earlier", "-only", "linux/"+runtime.GOARCH,
		"-version", version.Release+"-a")
	cmd.Dir = ".."
	_, err := output(cmd)
	return err
})

// earlierDir returns a folder with this code as a lower version, to upgrade from. No earlier
// release has packages.
func earlierDir(t *testing.T) string {
	t.Helper()
	must(t, buildEarlier())
	return scratch + "/earlier"
}

var (
	nativeDeb = "*_" + runtime.GOARCH + ".deb"
	nativeTar = "*_linux_" + runtime.GOARCH + ".tar.gz"
	nativeRPM = "*." + rpmArch[runtime.GOARCH] + ".rpm"
)

// find returns the only file in dir that matches.
func find(t *testing.T, dir, pattern string) string {
	t.Helper()
	names, _ := filepath.Glob(filepath.Join(dir, pattern))
	if len(names) != 1 {
		t.Fatalf("%s in %s: found %q", pattern, dir, names)
	}
	return names[0]
}

// versionIn returns the version of the files in dir.
func versionIn(t *testing.T, dir string) string {
	t.Helper()
	return strings.Split(filepath.Base(find(t, dir, nativeDeb)), "_")[1]
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// mustRun returns all that a command prints.
func mustRun(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(cmd.Args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// shell runs a script on this machine, with args as $1 and so on.
func shell(t *testing.T, script string, args ...string) string {
	t.Helper()
	return mustRun(t, exec.Command("bash", append([]string{"-euo", "pipefail", "-c", script, "bash"}, args...)...))
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	must(t, err)
	return string(text)
}

func wantIn(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is not in:\n%s", part, text)
		}
	}
}

// patience is the limit of each wait.
func patience() time.Duration {
	if os.Getenv(guestsVariable) != "" {
		return 10 * time.Minute // their CPUs are emulated
	}
	return 3 * time.Minute
}

// eventually waits until check returns nil.
func eventually(t *testing.T, what string, check func() error) {
	t.Helper()
	ticks := time.Tick(time.Second)
	for limit := time.Now().Add(patience()); ; <-ticks {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(limit) {
			t.Fatalf("waiting until %s: %v", what, err)
		}
	}
}
