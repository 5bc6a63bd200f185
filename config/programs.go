package config

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/pg/binaries"
)

// supportedMajors are the versions of PostgreSQL that an agent runs, the newest first.
var supportedMajors = []string{"19", "18", "17", "16", "15", "14"}

// ProgramFolder returns the directory of PostgreSQL's programs. That is bin_dir if it is set, and
// empty if the programs are on PATH. Otherwise it is the distribution's directory for the version
// of the data directory, or for the newest installed version. If those programs do not match the
// data, and others that do are installed, it is their directory. Without data, a newer version
// stands in for a bin_dir that was uninstalled.
func (p PostgreSQL) ProgramFolder() string {
	folder, major := p.configuredFolder(), binaries.OfData(p.DataDir)
	server := cmp.Or(p.BinName["postgres"], "postgres")
	if major == 0 {
		_, newer := binaries.Successor(folder, server)
		return cmp.Or(newer, folder)
	}
	if v, err := binaries.Version(filepath.Join(folder, server)); err == nil && v.Major() == major {
		return folder
	}
	matching, _ := binaries.Find(folder, server, major) // the agent reports a mismatch
	return cmp.Or(matching, folder)
}

func (p PostgreSQL) configuredFolder() string {
	if p.BinDir != "" {
		return p.BinDir
	}
	if allProgramsOnPath() {
		return ""
	}
	majors := supportedMajors
	if version, err := os.ReadFile(filepath.Join(p.DataDir, "PG_VERSION")); err == nil && p.DataDir != "" {
		majors = append([]string{strings.TrimSpace(string(version))}, majors...)
	}
	for _, major := range majors {
		for _, pattern := range binaries.Distributions {
			folder := strings.Replace(pattern, "%", major, 1)
			if _, err := os.Stat(filepath.Join(folder, "postgres")); err == nil {
				return folder
			}
		}
	}
	return ""
}

// allProgramsOnPath reports whether PATH has all programs that an agent runs. Debian puts some of
// them there, but not the server.
func allProgramsOnPath() bool {
	return !slices.ContainsFunc(requiredPrograms, func(name string) bool {
		_, err := exec.LookPath(name)
		return err != nil
	})
}
