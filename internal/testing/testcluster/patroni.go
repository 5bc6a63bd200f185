//go:build linux

package testcluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// Patroni returns programs that run Patroni and patronictl under the names of ours, for
// Options.Programs or Node.Install: Patroni reads the same file, and answers the same requests.
// The caller calls Remove.
//
// dir holds either Patroni's Python package (patroni or usr/lib/python3/dist-packages/patroni) or
// its programs (bin/patroni and bin/patronictl).
func (p Programs) Patroni(dir string) (Programs, error) {
	agent, ctl, err := patroniCommands(dir)
	if err != nil {
		return Programs{}, err
	}
	scripts, err := os.MkdirTemp("", "tanist-patroni-")
	if err != nil {
		return Programs{}, err
	}
	defer os.RemoveAll(scripts)
	for name, command := range map[string]string{"tanist": agent, "tanistctl": ctl} {
		script := "#!/bin/sh\n" + command + " \"$@\"\n"
		if err := writeProgram(filepath.Join(scripts, name), []byte(script)); err != nil {
			return Programs{}, err
		}
	}
	patroni, err := p.Replace(scripts)
	if err != nil {
		return Programs{}, err
	}
	if err := patroni.checkPatroniRuns(); err != nil {
		patroni.Remove()
		return Programs{}, fmt.Errorf("run Patroni of %s: %w", dir, err)
	}
	return patroni, nil
}

// patroniCommands returns the shell commands that run Patroni and patronictl of dir.
func patroniCommands(dir string) (agent, ctl string, err error) {
	if dir, err = filepath.Abs(dir); err != nil {
		return "", "", err
	}
	quote := func(path string) string { return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'" }
	for _, place := range []struct{ packages, python string }{
		{dir, "python3"},
		{filepath.Join(dir, "usr/lib/python3/dist-packages"), "/usr/bin/python3"},
	} {
		if _, err := os.Stat(filepath.Join(place.packages, "patroni", "__main__.py")); err == nil {
			python := "PYTHONPATH=" + quote(place.packages) + " exec " + place.python
			return python + " -m patroni", python + " -c 'from patroni.ctl import ctl; ctl()'", nil
		}
	}
	program := filepath.Join(dir, "bin", "patroni")
	if _, err := os.Stat(program); err != nil {
		return "", "", fmt.Errorf("%s has no Patroni (hint: name a folder with patroni/__main__.py, "+
			"usr/lib/python3/dist-packages/patroni or bin/patroni)", dir)
	}
	return "exec " + quote(program), "exec " + quote(program+"ctl"), nil
}

// checkPatroniRuns runs Patroni as the cluster's user, who may not be allowed to read it. A node
// whose agent cannot start would otherwise be noticed only at the end of a long wait.
func (p Programs) checkPatroniRuns() error {
	cred, _, err := clusterUser()
	if err != nil {
		return err
	}
	cmd := exec.Command(p.Tanist(), "--version")
	cmd.Dir, cmd.SysProcAttr = p.Dir, &syscall.SysProcAttr{Credential: cred}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w (hint: docs/benchmarks.md lists the Python modules that it needs)\n%s", err, out)
	}
	return nil
}
