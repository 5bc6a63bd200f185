package conf

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// runningQuery lists the active settings, and writtenQuery those in the server's files.
const (
	runningQuery = "SELECT name, vartype, unit, setting, boot_val, source, pending_restart " +
		"FROM pg_settings ORDER BY lower(name)"
	writtenQuery = "SELECT lower(name), setting, applied, sourcefile " +
		"FROM pg_file_settings WHERE name IS NOT NULL ORDER BY seqno"
)

// settingLine is the last line for a setting in one file.
type settingLine struct {
	value, file string
	applied     bool
}

// settingLines holds a setting's line in the agent's file, postgresql.auto.conf and other files.
type settingLines struct{ agent, alter, other *settingLine }

// comparison is what the settings of a server are compared with.
type comparison struct {
	given            map[string]string // by the agent's settings, or by the agent; names in lower case
	isUserConfigured func(name string) bool
	command          map[string]string // of the command line, for a standby
	sizes            map[string]int    // minimums for a standby, taken from its primary
	written          map[string]*settingLines
	standby          bool
}

// Parameters compares what the server runs with to what is configured. Settings that are not
// configured are left out.
func (cf *Files) Parameters(ctx context.Context) ([]postgres.Parameter, error) {
	running, err := cf.Query(ctx, runningQuery)
	if err != nil {
		return nil, fmt.Errorf("query the active settings: %w", err)
	}
	inFiles, err := cf.Query(ctx, writtenQuery)
	if err != nil {
		return nil, fmt.Errorf("query the settings in the files: %w", err)
	}
	c := cf.comparison(ctx)
	for _, cols := range inFiles {
		cf.addSettingLine(c.written, &sqlresult.Row{Cols: cols})
	}
	var all []postgres.Parameter
	for _, cols := range running {
		if p, given := c.compare(&sqlresult.Row{Cols: cols}); given {
			all = append(all, p)
		}
	}
	return all, nil
}

func (cf *Files) comparison(ctx context.Context) comparison {
	s, follows := cf.Current()
	kept, _ := cf.withKeptValues(s) // without the file, the value is shown as not configured
	c := comparison{given: cf.parameters(kept), written: map[string]*settingLines{}, standby: cf.isStandby()}
	configured := []map[string]string{s.Parameters, s.Controlled}
	if c.standby {
		maps.Copy(c.given, cf.recoverySection(s, follows))
		configured = append(configured, s.RecoveryConf)
		if control, err := cf.Data.ReadControl(ctx); err == nil {
			c.sizes = control.SharedMemory()
		}
	}
	maps.Copy(c.given, cf.Controlled(s, nil, false))
	c.command = cf.Controlled(s, nil, true)
	c.isUserConfigured = func(name string) bool {
		for _, from := range configured {
			if _, ok := from[name]; ok {
				return true
			}
		}
		return false
	}
	return c
}

// addSettingLine adds a row of writtenQuery to all. A later line overrides an earlier one.
func (cf *Files) addSettingLine(all map[string]*settingLines, r *sqlresult.Row) {
	name := r.Text()
	l := &settingLine{value: r.Text(), applied: r.Bool(), file: r.Text()}
	if all[name] == nil {
		all[name] = &settingLines{}
	}
	switch {
	case l.file == cf.MainFile(), l.file == cf.Path(privateSuffix), l.file == cf.placeholderPath():
		all[name].agent = l
	case strings.HasSuffix(l.file, "/postgresql.auto.conf"):
		all[name].alter = l
	default:
		all[name].other = l
	}
}

// isSessionSource reports whether a value holds only for the agent's session, or for its role.
func isSessionSource(source string) bool {
	switch source {
	case "client", "session", "user", "database", "database user":
		return true
	}
	return false
}

// compare reads a row of runningQuery. given is false for a setting that is not configured.
func (c *comparison) compare(r *sqlresult.Row) (p postgres.Parameter, given bool) {
	p.Name = r.Text()
	kind, unit := r.Text(), r.Text()
	show := func(value string) string { return postgres.ShowGUC(kind, unit, value) }
	setting, builtIn, source, pending := r.Text(), r.Text(), r.Text(), r.Bool()
	name := strings.ToLower(p.Name)
	switch {
	case name == "restore_command":
		setting = unwrapRestoreCommand(setting)
	case source == "command line" && !c.standby && (name == "hot_standby" || isUserRecoverySetting(name)):
		return p, false // left from the recovery that made this primary, and without effect on it
	}
	in := c.written[name]
	if in == nil {
		in = &settingLines{}
	}
	if isSessionSource(source) {
		setting, source = in.applied(builtIn), "configuration file"
	}
	p.Runs, p.FreeText = show(setting), kind == "string"
	want, isGiven := c.given[name]
	_, onCommandLine := c.command[name]
	switch {
	case isGiven:
		p.Wanted, p.WantedFrom = show(want), postgres.FromAgent
		if c.isUserConfigured(name) {
			p.WantedFrom = postgres.FromSettings
		}
	case onCommandLine || name == "config_file" || name == "data_directory" ||
		strings.HasPrefix(name, "recovery_target"):
		return p, false // the agent always overrides these
	case in.other != nil:
		p.Wanted, p.WantedFrom = show(in.other.value), postgres.ParameterSource(in.other.file)
	case in.alter == nil && !pending:
		return p, false
	default:
		p.Wanted, p.WantedFrom = show(builtIn), postgres.FromDefault
	}
	if pending && in.alter != nil && !onCommandLine { // the command line wins at each start
		p.Wanted, p.WantedFrom = show(in.alter.value), postgres.FromAlterSystem
	}
	p.Differs = p.Runs != p.Wanted && (source == "command line" || !in.inForce(want, isGiven))
	p.Restart = p.Differs && (pending || source == "command line")
	p.RunsFrom = p.WantedFrom
	if p.Differs {
		p.RunsFrom = c.runsFrom(name, show, p, in, source)
	}
	return p, true
}

// applied is the value of the line that counts.
func (l *settingLines) applied(otherwise string) string {
	for _, one := range []*settingLine{l.alter, l.agent, l.other} {
		if one != nil && one.applied {
			return one.value
		}
	}
	return otherwise
}

// inForce reports whether PostgreSQL says that it applied the configured value. It accepts
// spellings that we do not know.
func (l *settingLines) inForce(want string, given bool) bool {
	if given {
		return l.agent != nil && l.agent.applied && l.agent.value == want
	}
	return l.other != nil && l.other.applied
}

// runsFrom finds the source of a running value that differs from the configured one.
func (c *comparison) runsFrom(
	name string, show func(string) string, p postgres.Parameter, in *settingLines, source string,
) postgres.ParameterSource {
	switch {
	case in.alter != nil && in.alter.applied && show(in.alter.value) == p.Runs:
		return postgres.FromAlterSystem
	case c.sizes[name] > 0 && strconv.Itoa(c.sizes[name]) == p.Runs:
		return postgres.FromPrimary
	case p.Restart:
		return postgres.FromStart
	case in.agent != nil && in.agent.applied:
		return postgres.FromStart // the configured value was refused, and the one before stays
	case in.other != nil && in.other.applied:
		return postgres.ParameterSource(in.other.file)
	case source == "default":
		return postgres.FromDefault
	}
	return postgres.FromElsewhere
}
