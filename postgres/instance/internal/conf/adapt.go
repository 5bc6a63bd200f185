package conf

import (
	"bytes"
	"context"
	"os"
	"strings"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// Some settings can be validated only by a running server. That happens before it reloads them.

// Adapt writes the files for a running server, without the settings that it rejects. It reports
// whether something changed.
func (cf *Files) Adapt(ctx context.Context) (bool, error) {
	s, _ := cf.Current()
	cf.checkSessionLibraries(ctx, s)
	cf.dropOutdatedHBA(ctx)
	files := []accessFile{
		{hbaKey, cf.HBAPath(), s.HBA, cf.hbaProblem, nil},
		{identKey, cf.identPath(), s.Ident, cf.identProblem, nil},
	}
	for n := range files {
		files[n].before, _ = os.ReadFile(files[n].path)
	}
	changed, err := cf.rewrite()
	if err != nil || !changed || cf.closed.Load() {
		return changed, err
	}
	refused := false
	for _, f := range files {
		no, err := cf.revertIfInvalid(ctx, f)
		if err != nil {
			return true, err
		}
		refused = refused || no
	}
	if refused {
		_, err = cf.rewrite()
	}
	return true, err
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

// revertIfInvalid restores the previous file if the new one has an error. A server that cannot be
// queried detects the error itself, and keeps its current rules.
func (cf *Files) revertIfInvalid(ctx context.Context, f accessFile) (bool, error) {
	if now, err := os.ReadFile(f.path); err != nil || f.before == nil || bytes.Equal(now, f.before) {
		return false, nil
	}
	problem, err := f.problem(ctx)
	if err != nil || problem == "" {
		return false, nil
	}
	cf.validation.recordRejection(f.name, strings.Join(f.lines, "\n"), problem)
	cf.mu.Lock()
	defer cf.mu.Unlock()
	return true, cf.writeFile(f.path, f.before)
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
// missing, only the agent could still log in.
func (cf *Files) checkSessionLibraries(ctx context.Context, s postgres.Settings) {
	if !cf.HasUncheckedLibraries() {
		return
	}
	value, isLoaded := s.Parameters[sessionLibraries], true
	for library := range strings.SplitSeq(value, ",") {
		_, err := cf.Query(ctx, "LOAD "+postgres.QuoteLiteral(strings.Trim(strings.TrimSpace(library), `"`)))
		if sqlresult.Code(err) == postgres.CodeUndefinedFile {
			cf.validation.recordRejection(sessionLibraries, value, err.Error())
			return
		}
		isLoaded = isLoaded && err == nil
	}
	if isLoaded {
		cf.loadedLibraries.Store(&value)
	}
}
