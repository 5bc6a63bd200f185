package conf

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/pg/conffile"
	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/internal/pg/superseded"
	"github.com/tanist-ha/tanist/postgres"
)

// Some settings can be validated only by a running server. That happens before it reloads them.

// Adapt writes the files for a running server, without the settings that it rejects. It reports
// whether something changed.
func (cf *Files) Adapt(ctx context.Context) (bool, error) {
	done := superseded.Done(ctx)
	cf.validation.superseded.Store(&done)
	defer cf.validation.superseded.CompareAndSwap(&done, nil)
	s, _ := cf.Current()
	failed, unchecked := cf.checkSessionLibraries(ctx, s), map[string][]byte{}
	cf.dropOutdatedHBA(ctx)
	files := []accessFile{
		{hbaKey, cf.HBAPath(), s.HBA, cf.hbaProblem, cf.lastChecked(cf.HBAPath())},
		{identKey, cf.identPath(), s.Ident, cf.identProblem, cf.lastChecked(cf.identPath())},
	}
	changed, err := cf.rewrite()
	if err != nil {
		return changed, err
	}
	for _, f := range files {
		if cf.closed.Load() || len(f.lines) == 0 || f.before == nil || hasContent(f.path, f.before) {
			continue
		}
		switch problem, err := f.problem(ctx); {
		case err != nil:
			failed, unchecked[f.path] = fmt.Errorf("check %s: %w", f.name, err), f.before
		case problem != "":
			if err := cf.revert(f, problem); err != nil {
				return true, err
			}
			changed = true
		}
	}
	cf.noteServerChecks(failed, unchecked)
	return changed, nil
}

// lastChecked returns the content of an access file to return to, or nil if there is none.
func (cf *Files) lastChecked(path string) []byte {
	if u := cf.unchecked.Load(); u != nil && u.before[path] != nil {
		return u.before[path]
	}
	content, _ := os.ReadFile(path) // a file that cannot be read is worse than any new one
	return content
}

// accessFile is pg_hba.conf or pg_ident.conf. Its lines are accepted or rejected together: dropping
// one could admit clients that it was meant to reject.
type accessFile struct {
	name    string // as in the configuration
	path    string
	lines   []string
	problem func(ctx context.Context) (string, error) // has the server check the current file
	before  []byte
}

// revert restores the previous file, because the new one has that problem.
func (cf *Files) revert(f accessFile, problem string) error {
	cf.validation.recordRejection(f.name, strings.Join(f.lines, "\n"), problem)
	cf.mu.Lock()
	err := cf.writeFile(f.path, f.before)
	cf.mu.Unlock()
	if err == nil {
		_, err = cf.rewrite() // reports the rejection
	}
	return err
}

// HBAProblem is the first error of pg_hba.conf. A hostssl line on a server without TLS (hostgssenc
// without GSSAPI) is shown as one, but the server only logs it and accepts the file (PostgreSQL
// source, parse_hba_line). Users have such lines.
func HBAProblem(ctx context.Context, ask QueryFunc) (string, error) {
	return firstError(ctx, ask, "SELECT line_number, error FROM pg_hba_file_rules "+
		"WHERE error IS NOT NULL AND error NOT LIKE '%record cannot match because%' LIMIT 1")
}

func (cf *Files) identProblem(ctx context.Context) (string, error) {
	if cf.Data.Major() < 15 {
		return cf.identProblemWithoutView(ctx)
	}
	return firstError(ctx, cf.Query,
		"SELECT line_number, error FROM pg_ident_file_mappings WHERE error IS NOT NULL LIMIT 1")
}

func (cf *Files) hbaProblem(ctx context.Context) (string, error) { return HBAProblem(ctx, cf.Query) }

// QueryFunc sends a query to the running server.
type QueryFunc func(ctx context.Context, query string) ([][]*string, error)

func firstError(ctx context.Context, ask QueryFunc, query string) (string, error) {
	rows, err := ask(ctx, query)
	if err != nil || len(rows) == 0 {
		return "", err
	}
	v := &sqlresult.Row{Cols: rows[0]}
	return "line " + v.Text() + ": " + redact.Text(v.Text()), nil
}

const sessionLibraries = "session_preload_libraries"

// HasUncheckedLibraries reports whether the sessions load libraries that no running server has
// found since the agent's start. Adapt checks them.
func (cf *Files) HasUncheckedLibraries() bool {
	s, _ := cf.Current()
	value, loaded := s.Parameters[sessionLibraries], cf.loadedLibraries.Load()
	return value != "" && (loaded == nil || *loaded != value)
}

// checkSessionLibraries loads the libraries that each session will load after the reload. If one is
// missing, only the agent could still log in. An error means that the check has no result.
func (cf *Files) checkSessionLibraries(ctx context.Context, s postgres.Settings) (failed error) {
	if !cf.HasUncheckedLibraries() {
		return nil
	}
	value := s.Parameters[sessionLibraries]
	for _, library := range conffile.Libraries(value) {
		_, err := cf.Query(ctx, "LOAD "+postgres.QuoteLiteral(library))
		if sqlresult.Code(err) == postgres.CodeUndefinedFile {
			cf.validation.recordRejection(sessionLibraries, value, err.Error())
			return nil
		}
		if err != nil {
			failed = fmt.Errorf("check %s: %w", sessionLibraries, err)
		}
	}
	if failed == nil {
		cf.loadedLibraries.Store(&value)
	}
	return failed
}
