package setup

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
)

const unit = "tanist.service"

// systemd runs systemctl with the arguments, and returns its output. Tests replace it.
type systemd func(ctx context.Context, args ...string) (string, error)

func systemctl(ctx context.Context, args ...string) (string, error) {
	return runProgram(ctx, "systemctl", args...)
}

func runProgram(ctx context.Context, name string, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, name, args...).CombinedOutput()
	text := strings.TrimSpace(string(out))
	if err != nil {
		return text, fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, text)
	}
	return text, nil
}

func (s systemd) property(ctx context.Context, unit, name string) (string, error) {
	return s(ctx, "show", "--value", "--property", name, unit)
}

// checkUnit returns an error unless the service would run an agent with file.
func (s systemd) checkUnit(ctx context.Context, file string) error {
	const orNoStart = "give --no-start, and start the agent yourself"
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return refuse(orNoStart, "this host does not run systemd")
	}
	switch command, err := s.property(ctx, unit, "ExecStart"); {
	case err != nil:
		return err
	case command == "":
		return refuse("install tanist's package, or "+orNoStart, "%s is not installed, or is masked", unit)
	case !slices.Contains(strings.Fields(command), file):
		return refuse("name its file with --config (see systemctl cat tanist), or "+orNoStart,
			"%s does not read %s", unit, file)
	}
	return nil
}

// enable starts the agent, now and at each boot. It does not wait, so that progress can be shown.
func (s systemd) enable(ctx context.Context) error {
	_, err := s(ctx, "enable", "--now", "--no-block", unit)
	if err != nil {
		return err
	}
	// systemctl does not flush its link, and a member that a power cut disables stays away.
	const links = "/etc/systemd/system/multi-user.target.wants"
	if _, err := os.Stat(links); err != nil {
		return nil // the unit was changed to another target
	}
	return syncDirectory(links)
}

// restarts counts how often the agent has exited and was started again. It is 0 if unknown.
func (s systemd) restarts(ctx context.Context) int {
	text, _ := s.property(ctx, unit, "NRestarts")
	n, _ := strconv.Atoi(text)
	return n
}

// lastLogLines returns the end of the agent's log, or why it cannot be read.
func lastLogLines(ctx context.Context) string {
	text, err := runProgram(ctx, "journalctl", "--unit", unit, "--lines", "8", "--output", "cat", "--no-pager")
	if err != nil {
		return err.Error()
	}
	return text
}
