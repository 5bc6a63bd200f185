package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/internal/pg/debian"
)

// retireDistributionServers keeps the distribution's servers from taking the member's port, now or
// at a boot. It refuses to stop one that somebody may be using.
func (h *host) retireDistributionServers(ctx context.Context, port int) error {
	all, err := h.distributionServers(ctx)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(s distributionServer) bool {
		return !slices.Contains(s.ports, strconv.Itoa(port)) ||
			!h.service.isActive(ctx, s.unit) && !s.startsAtBoot(ctx, h.service)
	})
	for _, s := range all {
		if err := s.checkUnused(port); err != nil {
			return err
		}
	}
	for _, s := range all {
		h.printf("disabling %s, which has no tables; its files stay in %s", s.unit, strings.Join(s.dataDirs, " and "))
		if err := h.retire(ctx, s); err != nil {
			return fmt.Errorf("disable the distribution's server: %w", err)
		}
	}
	return nil
}

func (s distributionServer) checkUnused(port int) error {
	hint, doubt := "if you do not need it, run: "+s.retirement(), s.doubt
	for _, dir := range s.dataDirs {
		hasObjects, err := hasUserObjects(dir)
		if doubt = errors.Join(doubt, err); hasObjects {
			return refuse("to make it the cluster's primary, see docs/existing-server.md; "+hint,
				"%s uses port %d, and has databases or tables in %s", s.unit, port, dir)
		}
	}
	if doubt != nil {
		return refuse(hint, "check whether %s is in use: %w", s.unit, doubt)
	}
	return nil
}

func (s systemd) isActive(ctx context.Context, unit string) bool {
	state, _ := s.property(ctx, unit, "ActiveState") // the unit may not exist
	return state == "active" || state == "activating" || state == "reloading"
}

var (
	notAuto   = regexp.MustCompile(`(?m)^\s*(manual|disabled)\b`)
	autoStart = regexp.MustCompile(`(?m)^\s*auto\b`)
)

func (s distributionServer) startsAtBoot(ctx context.Context, service systemd) bool {
	// A package upgrade starts Debian's server even if its service is disabled.
	if text, _ := files.ReadFile(s.startFile, files.Text); s.startFile != "" && !notAuto.Match(text) {
		return true
	}
	state, _ := service.property(ctx, s.unit, "UnitFileState")
	return state == "enabled"
}

// firstUserOID is FirstNormalObjectId in PostgreSQL's source. initdb uses only lower ones.
const firstUserOID = 16384

// hasUserObjects reports whether a database, table or tablespace was created after initdb. The
// names of the files show that, even while the server is down or refuses our login.
func hasUserObjects(dataDir string) (found bool, _ error) {
	for _, dir := range []string{"base", "pg_tblspc"} {
		err := filepath.WalkDir(filepath.Join(dataDir, dir)+"/", func(_ string, e fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			if oid, err := strconv.ParseUint(e.Name(), 10, 64); err == nil && oid >= firstUserOID {
				found = true
				return fs.SkipAll
			}
			return nil
		})
		// Without base, the server's volume may just not be mounted.
		if found || err != nil && (dir == "base" || !errors.Is(err, fs.ErrNotExist)) {
			return found, err
		}
	}
	return false, nil
}

// dropClusterHint is the advice if dir has the unused cluster of Debian's package, or else "".
func dropClusterHint(dir string) string {
	for _, c := range debian.Registered(debian.Root(), dir) {
		if hasObjects, err := hasUserObjects(dir); err == nil && !hasObjects {
			return fmt.Sprintf("it has Debian's cluster %s, which has no tables; if you do not need it, delete it: "+
				"sudo pg_dropcluster --stop %d %s", c, c.Major, c.Name)
		}
	}
	return ""
}

// retirement is retire as a shell command.
func (s distributionServer) retirement() string {
	command := "sudo systemctl disable --now " + s.unit
	if s.startFile != "" {
		command += " && echo manual | sudo tee " + s.startFile
	}
	return command
}

func (h *host) retire(ctx context.Context, s distributionServer) error {
	if s.startFile != "" {
		by := ownAccount
		if h.owner.do(func() error { return unix.Access(filepath.Dir(s.startFile), unix.W_OK) }) == nil {
			by = h.owner // as usual on Debian
		}
		if err := by.do(s.startManually); err != nil {
			return err
		}
	}
	_, err := h.service(ctx, "disable", "--now", s.unit) // its reload makes systemd read start.conf
	return err
}

func (s distributionServer) startManually() error {
	text, err := os.ReadFile(s.startFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if text = autoStart.ReplaceAll(text, []byte("\nmanual")); !notAuto.Match(text) {
		text = append(text, "\nmanual\n"...)
	}
	return files.Replace(s.startFile, text, 0o644)
}
