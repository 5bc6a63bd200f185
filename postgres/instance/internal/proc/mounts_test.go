package proc

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
)

// A process with mounts of its own may work in another folder of the same name: that of another
// cluster, whose server must not be taken for ours.
func TestWorksInAnotherMountNamespace(t *testing.T) {
	privilege.NeedMounts(t)
	here, there := filepath.Join(t.TempDir(), "data"), t.TempDir()
	if err := os.Mkdir(here, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		script string
		want   bool
	}{
		"the same folder": {`cd "$1"`, true},
		"another one":     {`mount --bind "$2" "$1" && cd "$1"`, false},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.Command("sh", "-c", c.script+" && echo there && exec cat", "sh", here, there)
			cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
			in, err := cmd.StdinPipe()
			if err != nil {
				t.Fatal(err)
			}
			out, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			defer func() { _ = in.Close(); _ = cmd.Wait() }()
			if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
				t.Fatal(err)
			}
			if got := WorkingDir(cmd.Process.Pid); got != here {
				t.Fatalf("it works in %q", got)
			}
			if got := WorksIn(cmd.Process.Pid, here); got != c.want {
				t.Errorf("WorksIn says %t", got)
			}
			if got := SeesAnotherFile(cmd.Process.Pid, here); got == c.want {
				t.Errorf("SeesAnotherFile says %t", got)
			}
			for _, dir := range []string{here, filepath.Join(here, "not yet created")} {
				if got := SeesAnotherFolder(cmd.Process.Pid, dir); got == c.want {
					t.Errorf("SeesAnotherFolder says %t of %s", got, dir)
				}
			}
		})
	}
}
