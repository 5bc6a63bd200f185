package doctor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/pg/hba"
)

// RulesFacts are what a member reports for the selection RulesFile. At most one field is set.
type RulesFacts struct {
	// Lines are the records of pg_hba.conf. Includes are not expanded, so that they stay includes.
	Lines []string `json:"lines,omitempty"`
	// Setting names the member's setting because of which it would ignore the cluster's pg_hba.
	Setting string `json:"setting,omitempty"`
	// IsStopped says that no server runs, and so no rules are in force.
	IsStopped bool `json:"stopped,omitempty"`
	// Problem says why the dynamic configuration cannot take the place of this file.
	Problem string `json:"problem,omitempty"`
}

// readRulesFile reports the rules that a first postgresql.pg_hba of the cluster would replace.
func (m *Member) readRulesFile(ctx context.Context, st *ha.Status) *RulesFacts {
	pg := st.Settings.Postgres
	if len(pg.HBA) > 0 {
		return &RulesFacts{Setting: "postgresql.pg_hba"}
	}
	for role, r := range pg.Roles {
		if len(r.HBA) > 0 { // the file has these lines now, or may still have them from its last role
			return &RulesFacts{Setting: "postgresql.pg_hba_" + role}
		}
	}
	if !st.ObservedAt.IsZero() && st.Observed.Postmaster == nil && !st.Observed.ReadTimedOut {
		return &RulesFacts{IsStopped: true}
	}
	ctx, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	files, err := m.validRulesFile(ctx, st)
	if err != nil {
		return &RulesFacts{Problem: redact.Text(err.Error())}
	}
	path := filepath.Clean(files["hba_file"])
	if path != filepath.Join(filepath.Dir(files["config_file"]), "pg_hba.conf") {
		return &RulesFacts{Setting: "hba_file"}
	}
	facts, ok := unlessHung(ctx, &m.onDisk[readsDataDir], func() *RulesFacts { return readRules(path) })
	if !ok {
		return &RulesFacts{Problem: diskSilent}
	}
	return facts
}

// validRulesFile returns the server's hba_file and config_file. A file with an error is not the one
// in force, because the server has kept its previous rules.
func (m *Member) validRulesFile(ctx context.Context, st *ha.Status) (serverSettings, error) {
	if st.Observed.SQL == nil {
		return nil, errServerSilent
	}
	switch check := m.checkAccessRules(ctx, st, &ServerFacts{}); {
	case check.Outcome == Unknown:
		return nil, errors.New(check.Detail)
	case len(check.Findings) > 0:
		return nil, errors.New(check.Findings[0].Message)
	}
	return m.querySettings(ctx, `SELECT name, setting FROM pg_settings WHERE name IN ('hba_file', 'config_file')`)
}

func readRules(path string) *RulesFacts {
	if target, err := os.Readlink(path); err == nil {
		return &RulesFacts{Problem: fmt.Sprintf("%s is a link to %s, which another tool may manage", path, target)}
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return &RulesFacts{Problem: err.Error()}
	}
	lines := hba.Lines(string(raw))
	switch {
	case len(lines) == 0:
		return &RulesFacts{Problem: path + " has no rules"}
	case slices.ContainsFunc(lines, func(line string) bool { return redact.Text(line) != line }):
		return &RulesFacts{Problem: path + " contains a secret, which the DCS would store in clear text"}
	}
	return &RulesFacts{Lines: lines}
}
