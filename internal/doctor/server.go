package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/catalog"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/postgres"
)

var errServerSilent = errors.New("its server does not answer")

// serverSettings are parameters of the running server, by name.
type serverSettings map[string]string

// lastArchived is the one entry of serverSettings that is no parameter.
const lastArchived = "last archived file"

// readOnly is taken from the server's files, because the agent's sessions override it.
const readOnly = "default_transaction_read_only"

func (m *Member) serverSettings(ctx context.Context) (serverSettings, error) {
	return m.querySettings(ctx, `SELECT name, setting FROM pg_settings WHERE name IN (
		'ssl_cert_file', 'ssl_key_file', 'ssl_ca_file', 'ssl_crl_file', 'ssl_dh_params_file',
		'archive_mode', 'archive_command', 'archive_library', 'restore_command',
		'data_checksums', 'wal_log_hints', 'full_page_writes', 'logging_collector', 'log_directory')
		UNION ALL SELECT '`+lastArchived+`', last_archived_wal FROM pg_stat_archiver
		UNION ALL (SELECT lower(name), setting FROM pg_file_settings WHERE lower(name) = '`+readOnly+`'
			ORDER BY seqno DESC LIMIT 1)`)
}

// querySettings runs a query whose rows are names and values.
func (m *Member) querySettings(ctx context.Context, query string) (serverSettings, error) {
	rows, err := m.Server.Query(ctx, query)
	if err != nil {
		return nil, fmt.Errorf("read the server's settings: %w", err)
	}
	settings := serverSettings{}
	for _, row := range rows {
		settings[text(row[0])] = text(row[1])
	}
	return settings, nil
}

// text is the value of a column; "" for a null.
func text(column *string) string {
	if column == nil {
		return ""
	}
	return *column
}

// as returns the value that a parameter has when the server has that role.
func (s serverSettings) as(st *ha.Status, role, name string) string {
	configured := st.Settings.Postgres
	if configured.Parameter(postgres.RolePrimary, name) != configured.Parameter(postgres.RoleReplica, name) {
		return configured.Parameter(role, name)
	}
	return s[name]
}

// checkServer makes the checks of the local server and its files.
func (m *Member) checkServer(ctx context.Context, st *ha.Status) ([]Check, *ServerFacts) {
	settings, err := serverSettings(nil), errServerSilent
	if st.Observed.SQL != nil {
		settings, err = m.serverSettings(ctx)
	}
	if err != nil {
		var checks []Check
		for _, name := range []Name{AccessRules, Slots, Archive, Writes, Programs, Rewind} {
			checks = append(checks, Check{Name: name, Member: st.Name}.unknown("%v", err))
		}
		return append(checks, m.onFiles(ctx, readsDataDir, []Name{Disks}, func() []Check {
			return []Check{m.checkDisks(st, nil)}
		})...), nil
	}
	var data, programs []Check
	var all sync.WaitGroup
	all.Go(func() {
		data = m.onFiles(ctx, readsDataDir, []Name{Disks, Rewind}, func() []Check {
			return []Check{m.checkDisks(st, settings), m.checkRewind(st, settings)}
		})
	})
	all.Go(func() {
		programs = m.onFiles(ctx, readsPrograms, []Name{Programs}, func() []Check {
			return []Check{m.checkPrograms(st, settings)}
		})
	})
	collations, err := m.collationVersions(ctx, st)
	facts := &ServerFacts{
		Archives: archives(st, settings), Collations: collations,
		Checksums: settings["data_checksums"], Archiver: settings.archiver(st),
	}
	checks := []Check{
		m.checkAccessRules(ctx, st, facts), checkSlots(st, facts),
		checkArchive(st, settings), checkWritable(st, settings),
	}
	checks = append(checks, m.checkLocales(ctx, st.Name)...)
	if err != nil && !slices.ContainsFunc(checks, func(c Check) bool { return c.Name == Locales }) {
		checks = append(checks, Check{Name: Locales, Member: st.Name}.unknown("query the collation versions: %v", err))
	}
	all.Wait()
	return slices.Concat(checks, data, programs), facts
}

// onFiles makes checks that read files. They are unknown if a disk hangs.
func (m *Member) onFiles(ctx context.Context, lock int, names []Name, work func() []Check) []Check {
	checks, ok := unlessHung(ctx, &m.onDisk[lock], work)
	if !ok {
		for _, name := range names {
			checks = append(checks, Check{Name: name, Member: m.Node.Status().Name}.unknown(diskSilent))
		}
	}
	return checks
}

// accessRulesQuery leaves out the options that may hold a secret, such as ldapbindpasswd.
const accessRulesQuery = `SELECT line_number, error, concat_ws(' ', type,
	array_to_string(database, ','), array_to_string(user_name, ','), address, netmask, auth_method,
	(SELECT string_agg(o, ' ') FROM unnest(options) o WHERE o ~ '^(clientcert|clientname|map)='))
	FROM pg_hba_file_rules`

// checkAccessRules has the server read its pg_hba.conf, with the files that it includes.
func (m *Member) checkAccessRules(ctx context.Context, st *ha.Status, facts *ServerFacts) Check {
	check := Check{Name: AccessRules, Member: st.Name}
	if st.Observed.Closed || st.Observed.Held {
		return check.unknown("its server currently rejects client connections")
	}
	rows, err := m.Server.Query(ctx, accessRulesQuery)
	if err != nil {
		return check.unknown("read pg_hba_file_rules: %v", err)
	}
	rules := []string{}
	var findings []finding.Finding
	for _, row := range rows {
		line, mistake, rule := text(row[0]), redact.Text(text(row[1])), text(row[2])
		switch {
		case strings.HasPrefix(mistake, "hostssl record cannot match"), strings.HasPrefix(mistake, "skipping missing"):
			// The server only logs these, and starts.
		case mistake != "":
			findings = append(findings, finding.Newf(finding.AccessRulesInvalid, st.Name,
				"the server of %s would not start again: line %s of its pg_hba.conf rules: %s", st.Name, line, mistake))
		default:
			rules = append(rules, rule)
		}
	}
	if len(findings) == 0 {
		facts.AccessRules = rules
	}
	return check.judged(fmt.Sprintf("%d rules", len(rules)), findings...)
}

// checkSlots finds the slots of a leader that nobody copies. [Examine] looks for the copies of the
// others.
func checkSlots(st *ha.Status, facts *ServerFacts) Check {
	var findings []finding.Finding
	for _, s := range st.Observed.SQL.Slots {
		if s.Lost() {
			continue
		}
		facts.Slots = append(facts.Slots, s.Name)
		isNamed := slices.ContainsFunc(st.Settings.Slots.Permanent,
			func(p ha.PermanentSlot) bool { return p.Name == s.Name })
		isIgnored := slices.ContainsFunc(st.Settings.Slots.Ignore, func(i ha.SlotMatcher) bool { return matches(i, s) })
		switch {
		case st.Cluster.LeaderName() != st.Name || isTransient(st, s):
		case isNamed || s.Failover && !isIgnored:
			facts.KeptSlots = append(facts.KeptSlots, s.Name)
		default:
			f := finding.Newf(finding.SlotNotCopied, st.Name,
				"the replication slot %s exists only on %s: after a failover its consumer must start over",
				s.Name, st.Name)
			if isIgnored { // the operator knows of it
				f.Severity = finding.Info
			}
			findings = append(findings, f)
		}
	}
	detail := fmt.Sprintf("%d in all", len(facts.Slots))
	return Check{Name: Slots, Member: st.Name}.judged(detail, findings...)
}

// isTransient reports whether a slot is a member's, or one that PostgreSQL makes for its own work.
func isTransient(st *ha.Status, s postgres.Slot) bool {
	for _, m := range st.Cluster.Members {
		if postgres.SlotName(m.Name) == s.Name {
			return true
		}
	}
	return s.Ours || slices.Contains(st.Cluster.Status.RetainSlots, s.Name) || s.Name == "pg_conflict_detection" ||
		strings.HasPrefix(s.Name, "pg_") && strings.Contains(s.Name, "_sync_")
}

func matches(m ha.SlotMatcher, s postgres.Slot) bool {
	kind := "logical"
	if s.Physical {
		kind = "physical"
	}
	return cmp.Or(m.Name, s.Name) == s.Name && cmp.Or(m.Type, kind) == kind &&
		cmp.Or(m.Database, s.Database) == s.Database && cmp.Or(m.Plugin, s.Plugin) == s.Plugin
}

// archives reports whether the server would archive its WAL as a primary.
func archives(st *ha.Status, s serverSettings) bool {
	how := s.as(st, postgres.RolePrimary, "archive_command") + s.as(st, postgres.RolePrimary, "archive_library")
	return s["archive_mode"] != "off" && how != ""
}

// checkArchive goes by the archiver's record. To run the command would change the archive.
func checkArchive(st *ha.Status, s serverSettings) Check {
	check := Check{Name: Archive, Member: st.Name}
	failures := slices.DeleteFunc(slices.Clone(st.Findings), func(f finding.Finding) bool {
		return !catalog.Of(f.Kind).OfArchive
	})
	switch {
	case len(failures) > 0:
		return check.judged("", failures...)
	case s["archive_mode"] == "off":
		return check.judged("archive_mode is off")
	case st.Observed.SQL.InRecovery:
		return check.judged("a standby: its settings are compared with the leader's")
	case s[lastArchived] == "":
		return check.unknown("it has not archived any WAL yet; run SELECT pg_switch_wal() to trigger an attempt")
	}
	return check.judged("last archived: " + s[lastArchived])
}

// spellsOn matches the ways in which PostgreSQL lets a parameter be switched on.
var spellsOn = regexp.MustCompile(`(?i)^(on|1|t|y)`)

// checkWritable finds a server that refuses writes as a primary, which its agent does not notice.
func checkWritable(st *ha.Status, s serverSettings) Check {
	check := Check{Name: Writes, Member: st.Name}
	switch {
	case st.Settings.StandbyCluster, st.Settings.Tags.NoFailover && st.Cluster.LeaderName() != st.Name:
		return check.judged("it is not supposed to accept writes")
	case spellsOn.MatchString(s.as(st, postgres.RolePrimary, readOnly)):
		return check.judged("", finding.Newf(finding.ReadOnlyDefault, st.Name,
			"as a primary, %s rejects writes from clients: %s is on", st.Name, readOnly))
	}
	return check.judged(readOnly + " is off")
}
