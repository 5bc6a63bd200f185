// Package binaries finds the installed programs of a major version of PostgreSQL.
package binaries

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// Distributions are where Debian and Red Hat keep the programs of a major version, outside of PATH.
var Distributions = []string{"/usr/lib/postgresql/%/bin", "/usr/pgsql-%/bin"}

// OfData returns the major version of a data directory, or 0 if that cannot be read.
func OfData(dataDir string) int {
	raw, err := os.ReadFile(filepath.Join(dataDir, "PG_VERSION"))
	if err != nil || dataDir == "" {
		return 0
	}
	major, _ := strconv.Atoi(strings.TrimSpace(string(raw))) // 0 for anything else
	return major
}

// Find returns the directory whose program named server reports that major version. It tries binDir
// (PATH if that is empty), the same path with another version in it, the distributions'
// directories, and PATH. A binDir whose program is missing or fails counts as a mistake, unless it
// is named after another major version, which may have been removed since an upgrade.
func Find(binDir, server string, major int) (string, error) {
	if major < postgres.MinMajor {
		return "", fmt.Errorf("PostgreSQL %d is not supported: %d is the oldest", major, postgres.MinMajor)
	}
	tried := candidates(binDir, server, strconv.Itoa(major))
	for _, folder := range tried {
		if v, err := Version(filepath.Join(folder, server)); err == nil && v.Major() == major {
			return folder, nil
		}
	}
	return "", fmt.Errorf("PostgreSQL %d is not installed in %s", major, strings.Join(tried, ", "))
}

// Successor returns the newest installed major version and its directory, if binDir is named after
// an older one that has been removed. Otherwise it returns 0. It serves a member without data.
func Successor(binDir, server string) (major int, folder string) {
	named, _, _ := strings.Cut(versionIn(binDir), ".")
	removed, err := strconv.Atoi(named)
	if _, errStat := os.Stat(filepath.Join(binDir, server)); err != nil || !errors.Is(errStat, fs.ErrNotExist) {
		return 0, ""
	}
	for major := postgres.MaxMajor; major > removed; major-- {
		if folder, err := Find(binDir, server, major); err == nil {
			return major, folder
		}
	}
	return 0, ""
}

// Version asks a program for its version.
func Version(path string) (postgres.Version, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	out, err := exec.CommandContext(ctx, path, "--version").Output()
	if err != nil {
		return 0, fmt.Errorf("run %s: %w", path, err)
	}
	return postgres.ParseVersion(string(out))
}

func candidates(binDir, server, major string) (all []string) {
	add := func(folders ...string) {
		for _, folder := range folders {
			if folder != "" && !slices.Contains(all, folder) {
				all = append(all, folder)
			}
		}
	}
	onPath := ""
	if path, err := exec.LookPath(server); err == nil {
		onPath = filepath.Dir(path)
	}
	if binDir == "" {
		binDir = onPath
	}
	if binDir != "" {
		add(binDir)
		if named, _, _ := strings.Cut(versionIn(binDir), "."); named == "" || named == major {
			if _, err := Version(filepath.Join(binDir, server)); err != nil {
				return all // another build may have other extensions and collations
			}
		}
		add(siblings(binDir, major)...)
		if real, err := filepath.EvalSymlinks(filepath.Join(binDir, server)); err == nil {
			add(siblings(filepath.Dir(real), major)...)
		}
	}
	for _, pattern := range Distributions {
		add(strings.Replace(pattern, "%", major, 1))
	}
	add(onPath)
	return all
}

// number matches a whole number in a path, with a minor version if it has one.
var number = regexp.MustCompile(`\d+(\.\d+)*`)

// versionIn returns the last number in a path that could be a version, or "".
func versionIn(folder string) (version string) {
	for _, found := range number.FindAllString(folder, -1) {
		if first, _, _ := strings.Cut(found, "."); len(first) == 2 {
			version = found
		}
	}
	return version
}

// siblings returns folder with major in the place of its last version number: /opt/pg17/bin for
// /opt/pg15/bin. For /opt/pg15.4/bin, any minor version will do, the newest first.
func siblings(folder, major string) []string {
	version := versionIn(folder)
	if version == "" {
		return nil
	}
	with := func(other string) string {
		return number.ReplaceAllStringFunc(folder, func(found string) string {
			if found == version {
				return other
			}
			return found
		})
	}
	var all []string
	if strings.Contains(version, ".") {
		for _, digits := range []string{".[0-9]", ".[0-9][0-9]"} {
			found, _ := filepath.Glob(with(major + digits)) // a path that is no pattern has no match
			all = append(all, found...)
		}
		slices.Reverse(all)
	}
	return append(all, with(major))
}
