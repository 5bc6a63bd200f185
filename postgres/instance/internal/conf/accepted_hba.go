package conf

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// Only a running server can check pg_hba.conf, and only the file that is in place. So new lines are
// unchecked while the server is down or held, and the last accepted ones are kept until it opens.

func (cf *Files) acceptedHBAPath() string { return cf.HBAPath() + ".accepted" }

// writeHBA writes the lines of s to path. Without any, the file keeps its last accepted lines.
func (cf *Files) writeHBA(path string, s postgres.Settings) (changed bool, err error) {
	if !cf.ownsHBA(s) {
		return false, nil
	}
	content := renderLines(s.HBA)
	isUnchecked := cf.Held() || !cf.Closed() && !cf.Running()
	if len(s.HBA) == 0 {
		if !isUnchecked {
			return false, nil
		}
		if content, err = os.ReadFile(cf.acceptedHBAPath()); errors.Is(err, fs.ErrNotExist) {
			return false, nil
		}
	} else if isUnchecked {
		err = cf.keepAcceptedHBA(path, content)
	}
	if err == nil {
		changed, err = cf.writeIfChanged(path, content)
	}
	if err != nil {
		return false, fmt.Errorf("write %s: %w", path, err)
	}
	return changed, nil
}

// keepAcceptedHBA copies path before its first replacement by unchecked lines.
func (cf *Files) keepAcceptedHBA(path string, next []byte) error {
	if disk.MayExist(cf.Data.MarkerPath()) {
		return nil // after a clone or a rewind, the lines may be another member's
	}
	now, err := os.ReadFile(path)
	if err != nil || bytes.Equal(now, next) || rejectsOrdinaryClients(now) || disk.MayExist(cf.acceptedHBAPath()) {
		return nil // there is nothing to return to
	}
	return cf.writeFile(cf.acceptedHBAPath(), now)
}

// SaveAcceptedHBA returns the file with this member's last accepted lines, which has to outlast a
// rewind or a new clone. It exists only while the configured lines differ from those.
func (cf *Files) SaveAcceptedHBA() (path string, err error) {
	inForce := cf.HBAPath()
	if cf.Held() {
		inForce += OpenSuffix
	}
	if s, _ := cf.Current(); cf.ownsHBA(s) && len(s.HBA) > 0 {
		err = cf.keepAcceptedHBA(inForce, renderLines(s.HBA))
	}
	return cf.acceptedHBAPath(), err
}

// dropAcceptedHBA is called when a server has loaded the file that is in place.
func (cf *Files) dropAcceptedHBA() {
	_ = os.Remove(cf.acceptedHBAPath()) // mostly there is none
}

// dropOutdatedHBA does that for an earlier agent, which has died before its server was open.
func (cf *Files) dropOutdatedHBA(ctx context.Context) {
	if cf.Closed() || !disk.SurelyExists(cf.acceptedHBAPath()) {
		return
	}
	if problem, err := cf.hbaProblem(ctx); err == nil && problem == "" {
		cf.dropAcceptedHBA()
	}
}

// RejectHBA returns to the last accepted lines after a held server has found that problem in the
// configured ones. It reports whether there were any. The server must be held again.
func (cf *Files) RejectHBA(problem string) (hasOthers bool, err error) {
	s, _ := cf.Current()
	if !cf.Held() || len(s.HBA) == 0 || !disk.SurelyExists(cf.acceptedHBAPath()) {
		return false, nil
	}
	cf.validation.recordRejection(hbaKey, strings.Join(s.HBA, "\n"), problem)
	return cf.rewrite()
}
