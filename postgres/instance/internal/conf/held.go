package conf

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/tanist-ha/tanist/internal/osuser"
	"github.com/tanist-ha/tanist/internal/pg/hba"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// HeldMark is the first line of a pg_hba.conf that lets standbys stream, and keeps ordinary clients
// out.
const HeldMark = "# Closed by tanist until the synchronous standbys have caught up."

// Held reports whether the server keeps ordinary clients out, but lets standbys stream.
func (cf *Files) Held() bool { return cf.held.Load() }

// Hold keeps ordinary clients out of the server that is started next. Standbys stream from it, and
// the agent connects over the Unix socket, by the account that owns the server. The previous files
// are restored when the server is opened.
func (cf *Files) Hold() error {
	s, _ := cf.Current()
	if !cf.ownsHBA(s) || !cf.ownsIdent(s) {
		return errors.New("hba_file or ident_file names a file that the agent does not manage")
	}
	if dirs, set := s.Parameters["unix_socket_directories"]; set && strings.TrimSpace(dirs) == "" {
		return errors.New("unix_socket_directories is empty, so the agent could not connect")
	}
	entry, err := cf.agentEntry()
	if err != nil {
		return err
	}
	open, err := os.ReadFile(cf.HBAPath())
	if err != nil {
		return err
	}
	raw, err := os.ReadFile(cf.identPath())
	if err != nil {
		return err
	}
	ident, entered := strings.CutSuffix(string(raw), "\n"+entry)
	if rejectsOrdinaryClients(open) {
		if entered {
			return nil
		}
		// An earlier agent died while it opened the server.
		return cf.writeFile(cf.identPath(), []byte(ident+"\n"+entry))
	}
	rules, err := cf.replicationRules(string(open))
	if err != nil {
		return err
	}
	own := []string{
		HeldMark,
		"# The rules for everybody are in " + cf.HBAPath() + OpenSuffix,
		`local all "` + cf.Superuser + `" peer map=` + identMap,
	}
	if err := disk.Together(
		func() error { return cf.copyAccessFile(cf.identPath(), cf.identPath()+OpenSuffix, []byte(ident)) },
		func() error { return cf.copyAccessFile(cf.HBAPath(), cf.HBAPath()+OpenSuffix, open) },
	); err != nil {
		return err
	}
	if err := cf.writeFile(cf.identPath(), []byte(ident+"\n"+entry)); err != nil {
		return err
	}
	return cf.writeFile(cf.HBAPath(), []byte(strings.Join(append(own, rules...), "\n")+"\n"))
}

// agentEntry is the line of pg_ident.conf by which the account that runs the agent is let in to a
// closed server as the superuser.
func (cf *Files) agentEntry() (string, error) {
	me, err := osuser.Current()
	if err != nil {
		return "", fmt.Errorf("find the name of the account that runs the agent: %w", err)
	}
	return identMap + ` "` + me.Username + `" "` + cf.Superuser + "\"\n", nil
}

// replicationRules are the lines of a pg_hba.conf that say who may replicate, without what else
// they allow.
func (cf *Files) replicationRules(text string) (lines []string, err error) {
	rules, err := hba.Parse(text, cf.HBAPath(), cf.Data.Major())
	if err != nil {
		return nil, err
	}
	for _, r := range rules {
		if len(r.Fields) > 1 && r.Fields[1].Has("replication") {
			r.Fields[1] = hba.Field{"replication"}
			lines = append(lines, r.String())
		}
	}
	if len(lines) == 0 {
		return nil, errors.New("pg_hba.conf has no separate rule for replication, so the standbys could not connect")
	}
	return lines, nil
}

// rejectsOrdinaryClients reports whether a pg_hba.conf keeps ordinary clients out.
func rejectsOrdinaryClients(hba []byte) bool {
	return strings.HasPrefix(string(hba), ClosedMark) || strings.HasPrefix(string(hba), HeldMark)
}

// Unhold restores the files, so that the next server to start does not keep clients out.
func (cf *Files) Unhold() error {
	if err := cf.OpenAccess(); err != nil {
		return err
	}
	cf.SetOpen()
	cf.dropOpenFiles()
	return nil
}

// ReopenCopy lets clients into a new copy whose access files are still closed. A failed bootstrap
// leaves such files in a separate configuration folder.
func (cf *Files) ReopenCopy() {
	if cf.LoadAccessState(); !cf.Closed() {
		return
	}
	if err := cf.Unhold(); err != nil {
		cf.Log.Warn("could not replace a pg_hba.conf from an earlier bootstrap: it still rejects clients",
			"file", cf.HBAPath(), "error", err)
	}
}

// DropSaved removes the saved access files once the server is open.
func (cf *Files) DropSaved() {
	cf.dropOpenFiles()
	cf.dropAcceptedHBA()
}

func (cf *Files) dropOpenFiles() {
	_, _ = os.Remove(cf.HBAPath()+OpenSuffix), os.Remove(cf.identPath()+OpenSuffix)
}

// SavedLinks lists the access files of a closed server if one of the saved files is a link. A copy
// has to keep them all, so that the link is put back when the server is opened.
func (cf *Files) SavedLinks() []string {
	hba, ident := cf.HBAPath(), cf.identPath()
	if !cf.Closed() || !isLink(hba+OpenSuffix) && !isLink(ident+OpenSuffix) {
		return nil
	}
	return []string{hba + OpenSuffix, ident + OpenSuffix, hba, ident}
}

func isLink(path string) bool {
	_, err := os.Readlink(path)
	return err == nil
}
