package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/internal/pg/debian"
)

// A server that a packaged service starts has no guard, and a former primary comes up writable. The
// files are read instead of asking systemd, which the agent's user may not be able to reach.

// OtherStarters finds the services below the folder root that would start a server on data.
func OtherStarters(member, root, data string) (all []finding.Finding) {
	enabled := enabledUnits(root, "postgresql")
	for _, c := range debian.Registered(filepath.Join(root, debian.DefaultRoot), data) {
		start, unit := filepath.Join(c.Dir, "start.conf"), fmt.Sprintf("postgresql@%d-%s.service", c.Major, c.Name)
		mode := lastMatch(startMode, start)
		switch isAuto := mode == "auto" || mode == ""; {
		case slices.Contains(enabled, unit) && mode != "disabled":
			all = append(all, startedAtBoot(member, unit, "run systemctl disable "+unit))
		case isAuto && slices.Contains(enabled, "postgresql.service"):
			all = append(all, startedAtBoot(member, unit, "write manual into "+start))
		case isAuto:
			all = append(all, withSeverity(finding.Info, finding.Newf(finding.OtherService, member,
				"an upgrade of the PostgreSQL package on %s may start its server without the agent, through %s "+
					"(hint: write manual into %s)", member, unit, start)))
		}
	}
	for _, unit := range enabled {
		files := unitFiles(root, unit)
		if serverProgram.MatchString(lastMatch(execStart, files...)) && isSameFile(lastMatch(pgData, files...), data) {
			all = append(all, startedAtBoot(member, unit, "run systemctl disable "+unit))
		}
	}
	return all
}

func startedAtBoot(member, unit, remedy string) finding.Finding {
	return finding.Newf(finding.OtherService, member,
		"at the next boot of %s, %s would start its server without the agent (hint: %s)", member, unit, remedy)
}

var (
	startMode     = regexp.MustCompile(`(?m)^\s*(\w+)`)
	pgData        = regexp.MustCompile(`(?m)^\s*Environment\s*=.*\bPGDATA="?([^"'\s]+)`)
	execStart     = regexp.MustCompile(`(?m)^\s*ExecStart\s*=\s*(\S+)`)
	serverProgram = regexp.MustCompile(`/(postgres|postmaster|pg_ctl)$`)
)

// enabledUnits lists the services that systemd starts at boot, and whose names begin with prefix.
func enabledUnits(root, prefix string) (units []string) {
	for _, link := range glob(root, "etc/systemd/system/*.wants/"+prefix+"*.service") {
		unit := filepath.Base(link)
		if target, _ := os.Readlink(filepath.Join(root, "etc/systemd/system", unit)); target != os.DevNull { // masked
			units = append(units, unit)
		}
	}
	slices.Sort(units)
	return slices.Compact(units)
}

// unitFiles lists the files that may define a unit. A later one overrides an earlier one.
func unitFiles(root, unit string) (files []string) {
	names := []string{unit}
	if template, _, isInstance := strings.Cut(unit, "@"); isInstance {
		names = []string{template + "@.service", unit}
	}
	for _, suffix := range []string{"", ".d/*.conf"} {
		for _, name := range names {
			files = slices.Concat(files,
				glob(root, "usr/lib/systemd/system/"+name+suffix), glob(root, "etc/systemd/system/"+name+suffix))
		}
	}
	return files
}

func glob(root, pattern string) []string {
	found, _ := filepath.Glob(filepath.Join(root, pattern)) // fails only for a malformed pattern
	return found
}

// lastMatch returns the group of the last match in files, or "". Most of the files are optional.
func lastMatch(pattern *regexp.Regexp, paths ...string) (value string) {
	for _, file := range paths {
		raw, _ := files.ReadFile(file, files.Text)
		for _, match := range pattern.FindAllSubmatch(raw, -1) {
			value = string(match[1])
		}
	}
	return value
}

func isSameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}
