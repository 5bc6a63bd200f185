package conf

import (
	"context"
	"fmt"
	"strings"

	"github.com/tanist-ha/tanist/internal/pg/hba"
	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

const codeInvalidRegularExpression = "2201B"

// identProblemWithoutView finds the first error of pg_ident.conf on PostgreSQL 14, which has no
// pg_ident_file_mappings. The server would keep its old maps, and have none after a restart.
func (cf *Files) identProblemWithoutView(ctx context.Context) (string, error) {
	maps, err := hba.Read(cf.identPath(), cf.Data.Major())
	if err != nil {
		return "", err
	}
	for _, m := range maps {
		if problem, err := cf.mapProblem(ctx, m.Fields); problem != "" || err != nil {
			return fmt.Sprintf("line %d: %s", m.Line, problem), err
		}
	}
	return "", nil
}

// mapProblem checks one line: map name, system user, database user. PostgreSQL ignores more fields.
func (cf *Files) mapProblem(ctx context.Context, fields []hba.Field) (string, error) {
	if len(fields) < 3 {
		return "missing entry at end of line", nil
	}
	for _, field := range fields[:3] {
		if len(field) > 1 {
			return "multiple values in ident field", nil
		}
	}
	pattern, isPattern := strings.CutPrefix(fields[1][0].Text(), "/")
	if !isPattern {
		return "", nil
	}
	_, err := cf.Query(ctx, "SELECT '' ~ "+postgres.QuoteLiteral(pattern))
	if sqlresult.Code(err) == codeInvalidRegularExpression {
		return err.Error(), nil
	}
	return "", err
}
