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
	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/internal/pg/conffile"
	"github.com/tanist-ha/tanist/internal/pg/debian"
)

// checkStart reads what the agent and the server read when they start. Both keep running with what
// they have read before, so nothing else shows a file that was broken since.
func (m *Member) checkStart(ctx context.Context, st *ha.Status) Check {
	check := Check{Name: Start, Member: st.Name}
	ofAgent, isRead := unlessHung(ctx, &m.onDisk[readsAgentFiles], func() []finding.Finding {
		data := m.Server.DataDir()
		findings := slices.Concat(OtherStarters(st.Name, "/", data), otherAgents(st.Name, "/", data),
			staleRegistrations(st.Name, debian.Root(), data))
		if m.CheckStart != nil {
			findings = append(wouldNotStart("agent", st.Name, m.CheckStart()), findings...)
		}
		return findings
	})
	ofServer := m.onFiles(ctx, readsServerFiles, []Name{Start}, func() []Check {
		problems, err := m.serverStartProblems(ctx, st)
		if err != nil {
			return []Check{check.unknown("%v", err)}
		}
		return []Check{check.judged("", wouldNotStart("server", st.Name, problems...)...)}
	})[0]
	switch findings := slices.Concat(ofAgent, ofServer.Findings); {
	case !isRead:
		return check.unknown(diskSilent)
	case ofServer.Outcome == Unknown: // what is known of the agent still counts
		ofServer.Findings = findings
		return ofServer
	default:
		return check.judged("", findings...)
	}
}

func wouldNotStart(who, member string, problems ...error) (all []finding.Finding) {
	for _, err := range problems {
		if err != nil {
			all = append(all, finding.Newf(finding.StartWouldFail, member,
				"the %s of %s would not start again: %v", who, member, err))
		}
	}
	return all
}

// serverStartProblems returns an error if it has found none, and could not look at everything.
func (m *Member) serverStartProblems(ctx context.Context, st *ha.Status) (problems []error, err error) {
	if st.Observed.Control == nil || st.Task != "" {
		return nil, errors.New("its data directory is not ready, or the agent is working on it")
	}
	next, unseen := serverSettings(nil), errServerSilent
	if st.Observed.SQL != nil {
		next, unseen = m.querySettings(ctx, nextSettingsQuery)
	}
	if slices.Contains([]string{"on", "true", "yes", "1"}, strings.ToLower(next["ssl"])) {
		problems = m.serverTLSProblems(next)
	}
	if problems = append(problems, m.missingLibraries(next)...); len(problems) > 0 {
		return problems, nil
	}
	err = m.Server.ReadConfiguration(ctx)
	if rejected, ok := errors.AsType[*inspection.RejectedError](err); ok {
		return []error{rejected}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the server's configuration files: %w", err)
	}
	return nil, unseen
}

// nextSettingsQuery has the running server read its files, which is cheaper than to run a program
// for each parameter.
const nextSettingsQuery = `SELECT s.name, coalesce(
		(SELECT f.setting FROM pg_file_settings f WHERE lower(f.name) = s.name ORDER BY f.seqno DESC LIMIT 1),
		s.boot_val)
	FROM pg_settings s WHERE s.name IN (
		'ssl', 'ssl_cert_file', 'ssl_key_file', 'ssl_ca_file', 'ssl_crl_file', 'ssl_dh_params_file',
		'ssl_passphrase_command', 'shared_preload_libraries', 'dynamic_library_path')
	UNION ALL SELECT '$libdir', setting FROM pg_config WHERE name = 'PKGLIBDIR'`

// missingLibraries looks for each library to preload as the server does.
func (m *Member) missingLibraries(s serverSettings) (missing []error) {
	for _, name := range conffile.Libraries(s["shared_preload_libraries"]) {
		places := []string{name}
		if !strings.Contains(name, "/") {
			places = nil
			for folder := range strings.SplitSeq(s["dynamic_library_path"], ":") {
				places = append(places, filepath.Join(folder, name))
			}
		}
		if !slices.ContainsFunc(places, func(place string) bool {
			file := m.inDataDir(strings.Replace(place, "$libdir", s["$libdir"], 1))
			return isFile(file) || isFile(file+".so")
		}) {
			missing = append(missing, missingLibrary(name))
		}
	}
	return missing
}

// missingLibrary explains the two names that ALTER SYSTEM makes of a quoted list.
func missingLibrary(name string) error {
	switch {
	case name == "":
		return errors.New("shared_preload_libraries names a library with an empty name " +
			"(hint: use ALTER SYSTEM RESET shared_preload_libraries instead of setting it to '')")
	case strings.Contains(name, ","):
		return fmt.Errorf("shared_preload_libraries names one library %q, which is not installed "+
			"(hint: in ALTER SYSTEM, write the list without quotes around it)", name)
	}
	return fmt.Errorf("the library %s is not installed "+
		"(hint: install it on this member, or remove it from shared_preload_libraries)", name)
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir()
}
