package session

import (
	"context"
	"fmt"
	"strings"

	"github.com/tanist-ha/tanist/internal/pg/libpq"
	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// DeniedRewindFunctions lists those of pg_rewind's functions that the role of conn may not call.
func DeniedRewindFunctions(ctx context.Context, conn postgres.Conn) (denied []string, err error) {
	rows, err := conn.Query(ctx, "SELECT f FROM unnest(ARRAY['"+strings.Join(libpq.RewindFunctions, "', '")+"']) f"+
		" WHERE NOT has_function_privilege(f, 'EXECUTE')")
	if err != nil {
		return nil, fmt.Errorf("read the role's privileges: %w", err)
	}
	for _, row := range rows {
		denied = append(denied, (&sqlresult.Row{Cols: row}).Text())
	}
	return denied, nil
}
