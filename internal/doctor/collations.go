package doctor

import (
	"context"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/pg/locales"
)

// The libraries that sort text.
const (
	libc = "libc"
	icu  = "ICU"
)

// collationVersions asks for the versions of the libraries, not for those in the catalog, which a
// standby copies. One collation stands for all of its library: which ones the databases use cannot
// be seen from here. A library is left out if the server has only locales without a version.
func (m *Member) collationVersions(ctx context.Context, st *ha.Status) (map[string]string, error) {
	query := `SELECT '` + icu + `', pg_collation_actual_version(oid) FROM pg_collation WHERE collname = 'und-x-icu'
		UNION SELECT '` + libc + `', pg_collation_actual_version(oid) FROM pg_collation
		WHERE collprovider = 'c' AND collcollate !~* '^C\.'`
	if st.Observed.SQL.ServerVersion >= 150000 { // a locale may have been installed after initdb
		query += ` UNION SELECT '` + libc + `', pg_database_collation_actual_version(oid) FROM pg_database
			WHERE datlocprovider = 'c'`
	}
	rows, err := m.Server.Query(ctx, query)
	if err != nil {
		return nil, err
	}
	versions := map[string]string{}
	for _, row := range rows {
		if version := text(row[1]); version != "" {
			versions[text(row[0])] = version
		}
	}
	return versions, nil
}

// compareCollations passes over members that report no version, as earlier releases do.
func compareCollations(replies []Reply) (findings []finding.Finding) {
	for _, library := range []string{libc, icu} {
		members := map[string][]string{}
		for _, r := range replies {
			if r.Server != nil && r.Server.Collations[library] != "" {
				version := r.Server.Collations[library]
				members[version] = append(members[version], r.Member.Name)
			}
		}
		if len(members) > 1 {
			findings = append(findings, finding.Newf(finding.CollationsDiffer, "",
				"the members have different collation versions of %s: %s", library, listByVersion(members)))
		}
	}
	return findings
}

// checkLocales finds the databases that this member's server would refuse to open.
func (m *Member) checkLocales(ctx context.Context, member string) []Check {
	check := Check{Name: Locales, Member: member}
	missing, err := locales.Missing(ctx, m.Server.Query)
	var findings []finding.Finding
	for _, use := range missing {
		findings = append(findings, withSeverity(finding.Critical, finding.Newf(finding.CollationsDiffer, member,
			"%s rejects all connections to the database %s, because it lacks the locale %s "+
				"(hint: install that locale on %[1]s, and restart its PostgreSQL)", member, use.Database, use.Locale)))
	}
	switch {
	case len(findings) > 0:
		return []Check{check.judged("", findings...)}
	case err != nil:
		return []Check{check.unknown("%v", err)}
	}
	return nil
}
