package doctor

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/internal/pg/otheragent"
)

var (
	// ownAgentUnit finds this process's unit in /proc/self/cgroup.
	ownAgentUnit = regexp.MustCompile(`(?m)/((?:patroni|tanist)[^/\n]*\.service)(?:/|$)`)
	execLine     = regexp.MustCompile(`(?m)^\s*ExecStart\s*=(.*)`)
	environLine  = regexp.MustCompile(`(?m)^\s*Environment\s*=(.*)`)
	absolutePath = regexp.MustCompile(`/[^\s"';]+`)
)

// otherAgents finds the enabled services below root that would start a second agent on data.
func otherAgents(member, root, data string) (all []finding.Finding) {
	own := lastMatch(ownAgentUnit, filepath.Join(root, "proc/self/cgroup"))
	units := enabledUnits(root, "patroni")
	if strings.HasPrefix(own, "patroni") {
		units = append(units, enabledUnits(root, "tanist")...)
	}
	configures := func(path string) bool { return otheragent.Configures(filepath.Join(root, path), data) }
	for _, unit := range units {
		if unit != own && slices.ContainsFunc(configPaths(root, unit), configures) {
			all = append(all, finding.Newf(finding.OtherService, member,
				"at the next boot of %s, %s would start a second agent on its data directory "+
					"(hint: run systemctl disable --now %[2]s)", member, unit))
		}
	}
	return all
}

// configPaths lists the paths that a unit may pass to its agent, directly or in a variable.
func configPaths(root, unit string) []string {
	paths := unitFiles(root, unit)
	_, text, _ := strings.Cut(strings.TrimSpace(lastMatch(execLine, paths...)), " ")
	if strings.Contains(text, "$") {
		for _, file := range paths {
			raw, _ := files.ReadFile(file, files.Text) // most of the paths are optional
			text += " " + strings.Join(environLine.FindAllString(string(raw), -1), " ")
		}
	}
	_, instance, _ := strings.Cut(strings.TrimSuffix(unit, ".service"), "@")
	return absolutePath.FindAllString(strings.NewReplacer("%i", instance, "%I", instance).Replace(text), -1)
}
