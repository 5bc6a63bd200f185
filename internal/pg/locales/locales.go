// Package locales finds the databases that a server cannot open, because its host lacks their
// locale. Such a server starts, streams and can be promoted all the same.
package locales

import (
	"context"
	"fmt"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// Use is a locale, and one of the databases that need it.
type Use struct{ Locale, Database string }

// usesQuery has one row for each locale, however many databases there are. PostgreSQL also loads
// these two for a database with another locale provider.
const usesQuery = `SELECT l, min(datname::text) FROM pg_database, unnest(ARRAY[datcollate::text, datctype::text]) l
	WHERE datallowconn AND l NOT IN ('', 'C', 'POSIX') GROUP BY l ORDER BY l`

const codeInvalidParameterValue = "22023"

// Missing has the server load each locale for the length of one statement. That works on a standby,
// and needs no connection to the other databases, which pg_hba.conf may forbid.
func Missing(ctx context.Context, query func(context.Context, string) ([][]*string, error)) (all []Use, _ error) {
	rows, err := query(ctx, usesQuery)
	if err != nil {
		return nil, fmt.Errorf("read the locales of the databases: %w", err)
	}
	for _, row := range rows {
		use := Use{Locale: *row[0], Database: *row[1]}
		_, err := query(ctx, "SELECT set_config('lc_time', "+postgres.QuoteLiteral(use.Locale)+", true)")
		if sqlresult.Code(err) == codeInvalidParameterValue {
			all = append(all, use)
		} else if err != nil {
			return all, fmt.Errorf("load the locale %s: %w", use.Locale, err)
		}
	}
	return all, nil
}
