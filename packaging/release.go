package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/version"
)

const module = "github.com/tanist-ha/tanist"

// release is what is being built.
type release struct {
	version string    // 0.3.0, or one that package managers sort before it, such as 0.3.0-rc1
	date    time.Time // of every file
}

var validVersion = regexp.MustCompile(`^` + regexp.QuoteMeta(version.Release) + `(-[a-z][a-z0-9]*(\.[a-z0-9]+)*)?$`)

// findRelease takes the date from SOURCE_DATE_EPOCH and the version from name. It asks git for what
// is not given.
func findRelease(name string) (r release, err error) {
	epoch := os.Getenv("SOURCE_DATE_EPOCH")
	if epoch == "" {
		if epoch, err = git("log", "-1", "--no-show-signature", "--format=%ct"); err != nil {
			return r, err
		}
	}
	seconds, err := strconv.ParseInt(epoch, 10, 64)
	if err != nil {
		return r, fmt.Errorf("SOURCE_DATE_EPOCH is %q, not a number of seconds", epoch)
	}
	r = release{name, time.Unix(seconds, 0).UTC()}
	if name == "" {
		r.version, err = versionOfCheckout(r.date)
	} else if !validVersion.MatchString(name) {
		err = fmt.Errorf("version %s is neither %[2]s nor like %[2]s-rc1: internal/version says which release this is",
			name, version.Release)
	}
	return r, err
}

// versionOfCheckout is the release for a released commit. Any other sorts before it, by its date.
func versionOfCheckout(date time.Time) (string, error) {
	released, err := isReleased()
	if err != nil {
		return "", err
	}
	commit, err := git("rev-parse", "HEAD")
	if err != nil {
		return "", err
	}
	changes, err := git("status", "--porcelain")
	snapshot := version.Release + "-dev." + date.Format("20060102150405") + ".g" + commit[:8]
	switch {
	case changes != "":
		return snapshot + ".dirty", err
	case !released:
		return snapshot, err
	}
	return version.Release, err
}

// isReleased reports whether the commit has the tag of the release. A clone may have no tags, and
// then the changelog decides.
func isReleased() (bool, error) {
	tag, err := git("tag", "--list", "v"+version.Release)
	if err != nil {
		return false, err
	}
	if tag != "" {
		tag, err = git("tag", "--points-at", "HEAD", tag)
		return tag != "", err
	}
	changelog, err := os.ReadFile("CHANGELOG.md")
	if err != nil {
		return false, fmt.Errorf("find out whether %s is released: %w", version.Release, err)
	}
	_, section, found := strings.Cut(string(changelog), "\n## "+version.Release+"\n")
	return found && !strings.Contains(section, "Not released yet"), nil
}

func git(args ...string) (string, error) {
	out, err := output(exec.Command("git", args...))
	if err != nil {
		const hint = "without git: SOURCE_DATE_EPOCH=SECONDS make dist DIST='-version " + version.Release + "'"
		return "", fmt.Errorf("%w\n%s", err, hint)
	}
	return strings.TrimSpace(string(out)), nil
}
