package patroni

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
)

// installedProgram is the file that this process was started from. An upgrade puts another one in
// its place.
type installedProgram struct {
	path    string
	running os.FileInfo // of the file that this process runs
}

// findInstalledProgram finds the program by the name that it was called with. It keeps symbolic
// links in that name, as an upgrade may point one elsewhere.
func findInstalledProgram(calledAs string) (installedProgram, error) {
	running, err := os.Stat("/proc/self/exe")
	if err != nil {
		return installedProgram{}, fmt.Errorf("find the agent's binary: %w (hint: is /proc mounted?)", err)
	}
	if path, err := exec.LookPath(calledAs); err == nil {
		if info, err := os.Stat(path); err == nil && os.SameFile(info, running) {
			path, err = filepath.Abs(path)
			return installedProgram{path, running}, err
		}
	}
	path, err := os.Executable()
	return installedProgram{path, running}, err
}

// replacement returns the file that has replaced the running one, or nil if none has.
func (p installedProgram) replacement() (os.FileInfo, error) {
	info, err := os.Stat(p.path)
	if err != nil {
		return nil, fmt.Errorf("find the installed binary: %w", err)
	}
	if os.SameFile(info, p.running) {
		return nil, nil
	}
	return info, nil
}

// isStill reports whether the installed file is still the one that info describes.
func (p installedProgram) isStill(info os.FileInfo) bool {
	now, err := os.Stat(p.path)
	return err == nil && os.SameFile(now, info) && now.Size() == info.Size() && now.ModTime().Equal(info.ModTime())
}

// watch reports a finding while the program is replaced. It looks once per loop, until ctx ends.
func (p installedProgram) watch(ctx context.Context, node *ha.Node) {
	for {
		status := node.Status()
		var found []finding.Finding
		if next, _ := p.replacement(); next != nil { // without a file there is nothing to move to
			found = append(found, finding.Newf(finding.ProgramReplaced, status.Name,
				"%s was replaced on %s, whose agent still runs the old binary", p.path, status.Name))
		}
		node.SetFindings("program", found...)
		select {
		case <-ctx.Done():
			return
		case <-time.After(max(status.Settings.LoopWait, time.Second)):
		}
	}
}
