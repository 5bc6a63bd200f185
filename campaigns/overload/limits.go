//go:build linux

package overload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// exitLate is the exit code of a series in which a run was late.
const exitLate = 3

// runAsPostgres carries out the series in a child that is not root.
func (s *series) runAsPostgres(
	ctx context.Context, unit string, capability bool, out, errOut io.Writer,
) (wasLate bool, err error) {
	account, err := user.Lookup("postgres")
	if err != nil {
		return false, fmt.Errorf("find the user postgres: %w", err)
	}
	uid, uidErr := strconv.ParseUint(account.Uid, 10, 32)
	gid, gidErr := strconv.ParseUint(account.Gid, 10, 32)
	raw, err := json.Marshal(s)
	if err := errors.Join(uidErr, gidErr, err); err != nil {
		return false, err
	}
	cmd := exec.CommandContext(ctx, "/proc/self/exe", "overload")
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.Dir, cmd.Stdout, cmd.Stderr = "/", out, errOut
	cmd.Env = []string{seriesVariable + "=" + string(raw), "PATH=" + os.Getenv("PATH")}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
	granted := "no real-time priority"
	switch {
	case !s.HasPriority:
		err = lowerLimit(unix.RLIMIT_RTPRIO)
	case capability:
		granted, cmd.SysProcAttr.AmbientCaps = "CAP_SYS_NICE, NOT the unit's limits", []uintptr{unix.CAP_SYS_NICE}
	default:
		granted, err = applyLimits(unit)
	}
	if err != nil {
		return false, err
	}
	fmt.Fprintf(out, "\n%s: %d backends; %s; SIGINT at %v, SIGQUIT at %v, SIGKILL at %v of %v\n",
		s.Name, s.Backends, granted, s.Fast, s.Quit, s.Kill, s.TTL)
	if err = cmd.Run(); cmd.ProcessState.ExitCode() == exitLate {
		return true, nil
	}
	return false, err
}

// lowerLimit sets a soft limit of this process, and so of its children, to 0.
func lowerLimit(resource int) error {
	var l unix.Rlimit
	if err := unix.Getrlimit(resource, &l); err != nil {
		return err
	}
	return unix.Setrlimit(resource, &unix.Rlimit{Max: l.Max})
}

// applyLimits gives this process, and so its children, the limits of a unit. It returns their
// lines.
func applyLimits(unit string) (string, error) {
	raw, err := os.ReadFile(unit)
	if err != nil {
		return "", fmt.Errorf("read the unit: %w", err)
	}
	resources := map[string]int{"LimitRTPRIO": unix.RLIMIT_RTPRIO, "LimitMEMLOCK": unix.RLIMIT_MEMLOCK}
	var applied []string
	for line := range strings.SplitSeq(string(raw), "\n") {
		key, value, _ := strings.Cut(line, "=")
		if !strings.HasPrefix(key, "Limit") {
			continue
		}
		digits, isMegabytes := strings.CutSuffix(value, "M")
		limit, err := strconv.ParseUint(digits, 10, 64)
		resource, isKnown := resources[key]
		if err != nil || !isKnown {
			return "", fmt.Errorf("this campaign cannot apply %s", line)
		}
		if isMegabytes {
			limit <<= 20
		}
		if err := unix.Setrlimit(resource, &unix.Rlimit{Cur: limit, Max: limit}); err != nil {
			return "", fmt.Errorf("apply %s: %w (hint: it needs CAP_SYS_RESOURCE; see -capability)", line, err)
		}
		applied = append(applied, line)
	}
	return strings.Join(applied, ", "), nil
}
