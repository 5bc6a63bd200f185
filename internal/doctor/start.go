package doctor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/server/inspection"
)

// checkStart reads what the agent and the server read when they start. Both keep running with what
// they have read before, so nothing else shows a file that was broken since.
func (m *Member) checkStart(ctx context.Context, st *ha.Status) Check {
	check := Check{Name: Start, Member: st.Name}
	var findings []finding.Finding
	fails := func(who string, err error) {
		if err != nil {
			findings = append(findings, finding.Newf(finding.StartWouldFail, st.Name,
				"the %s of %s would not start again: %v", who, st.Name, err))
		}
	}
	if m.CheckStart != nil {
		fails("agent", m.CheckStart())
	}
	problems, err := m.serverStartProblems(ctx, st)
	for _, problem := range problems {
		fails("server", problem)
	}
	findings = append(findings, otherStarters(st.Name, "/", m.Server.DataDir())...)
	if err != nil && len(findings) == 0 {
		return check.unknown("%v", err)
	}
	return check.judged("", findings...)
}

// serverStartProblems returns an error if it could not look at everything.
func (m *Member) serverStartProblems(ctx context.Context, st *ha.Status) (problems []error, err error) {
	if st.Observed.Control == nil || st.Task != "" {
		return nil, errors.New("its data directory is not ready, or the agent is working on it")
	}
	next := serverSettings{}
	read := func(names ...string) error {
		for _, name := range names {
			if next[name], err = m.Server.NextSetting(ctx, name); err != nil {
				return err
			}
		}
		return nil
	}
	if err = read("ssl", "shared_preload_libraries"); err == nil && next["ssl"] == "on" {
		err = read(slices.Concat(serverTLSFiles, []string{"ssl_key_file", "ssl_passphrase_command"})...)
	}
	if rejected, ok := errors.AsType[*inspection.RejectedError](err); ok {
		return []error{rejected}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the server's configuration files: %w", err)
	}
	if next["ssl"] == "on" {
		problems = m.serverTLSProblems(next)
	}
	missing, err := m.missingLibraries(ctx, next["shared_preload_libraries"])
	return append(problems, missing...), err
}

// missingLibraries looks for each of a list of libraries as the server does.
func (m *Member) missingLibraries(ctx context.Context, list string) (missing []error, err error) {
	if list == "" {
		return nil, nil
	}
	path, err := m.Server.NextSetting(ctx, "dynamic_library_path")
	if err != nil {
		return nil, fmt.Errorf("read the server's configuration files: %w", err)
	}
	rows, err := m.Server.Query(ctx, "SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'")
	if err != nil || len(rows) != 1 {
		return nil, errors.New("its server does not say where its libraries are")
	}
	for name := range strings.SplitSeq(list, ",") {
		name = strings.Trim(strings.TrimSpace(name), `"`)
		places := []string{name}
		if !strings.Contains(name, "/") {
			places = nil
			for folder := range strings.SplitSeq(path, ":") {
				places = append(places, filepath.Join(folder, name))
			}
		}
		if name != "" && !slices.ContainsFunc(places, func(place string) bool {
			file := m.inDataDir(strings.Replace(place, "$libdir", text(rows[0][0]), 1))
			return isFile(file) || isFile(file+".so")
		}) {
			missing = append(missing, fmt.Errorf("the library %s is not installed "+
				"(hint: install it on this member, or remove it from shared_preload_libraries)", name))
		}
	}
	return missing, nil
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir()
}
