package conf

import (
	"context"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
)

// fileErrorQuery finds an error for which PostgreSQL applies none of the settings: a syntax error,
// an unknown name or a missing file. An invalid value affects only its own setting.
const fileErrorQuery = `WITH f AS MATERIALIZED (SELECT * FROM pg_file_settings)
SELECT concat_ws(': ', sourcefile || ':' || sourceline, error, name) FROM f
WHERE error IS NOT NULL AND NOT EXISTS (SELECT FROM f WHERE applied) ORDER BY seqno LIMIT 1`

// FileError describes the error for which the server ignores reloads. It is empty if there is none.
func FileError(ctx context.Context, query QueryFunc) (string, error) {
	rows, err := query(ctx, fileErrorQuery)
	if err != nil || len(rows) == 0 {
		return "", err
	}
	return "PostgreSQL ignores reloads, and would not start: " + (&sqlresult.Row{Cols: rows[0]}).Text(), nil
}
