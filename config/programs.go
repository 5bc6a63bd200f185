package config

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// programFolders is where distributions keep the programs of a major version, which are on no PATH:
// Debian, then Red Hat.
var programFolders = []string{"/usr/lib/postgresql/%/bin", "/usr/pgsql-%/bin"}

// supportedMajors are the versions of PostgreSQL that an agent runs, the newest first.
var supportedMajors = []string{"18", "17", "16", "15", "14"}

// ProgramFolder is where PostgreSQL's programs are: bin_dir, "" if they are on PATH, else the
// distribution's folder of the version that the data directory has, or of the newest that is
// installed.
func (p PostgreSQL) ProgramFolder() string {
	if p.BinDir != "" {
		return p.BinDir
	}
	if onPath() {
		return ""
	}
	majors := supportedMajors
	if version, err := os.ReadFile(filepath.Join(p.DataDir, "PG_VERSION")); err == nil && p.DataDir != "" {
		majors = append([]string{strings.TrimSpace(string(version))}, majors...)
	}
	for _, major := range majors {
		for _, pattern := range programFolders {
			folder := strings.Replace(pattern, "%", major, 1)
			if _, err := os.Stat(filepath.Join(folder, "postgres")); err == nil {
				return folder
			}
		}
	}
	return ""
}

// onPath reports whether PATH has all programs that an agent runs. Debian has some of them there,
// and not the server.
func onPath() bool {
	return !slices.ContainsFunc(programs, func(name string) bool {
		_, err := exec.LookPath(name)
		return err != nil
	})
}
