//go:build linux

package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

const creationName = "start"

// creation is the first round of each cluster. It follows the guides.
var creation = soakOperation{entry: entry{name: creationName}, play: (*cluster).create}

func (c *cluster) create(ctx context.Context) error {
	first := c.Members[0]
	return runSteps(ctx,
		c.initHost(first), c.adaptFile(first), startService(first), c.findLeader,
		c.sql(append([]string{c.createTablespace(tablespaces[0])}, soakSchema...)...),
		c.tanistctl("backup", "--setup", "--force", "--incremental", "*/4 * * * *", "--verify", "7 * * * *",
			"--full", fmt.Sprintf("*/%.0f * * * *", fullBackupInterval.Minutes())),
		c.joinOthers,
		c.repeatable(func(ctx context.Context) error { return c.Patch(ctx, c.Settings) }),
		c.loadProxy, c.startApplications, c.subscriber.startServer, c.subscriber.subscribe)
}

func (c *cluster) createTablespace(name string) string {
	return fmt.Sprintf("create tablespace %s location '%s/%[1]s'", name, c.volume("tablespaces"))
}

// hostFlags are those of init and join. The hosts have no systemd, so the commands start nothing.
func hostFlags(m *member) []string {
	return []string{
		"--name", m.Name, "--address", m.Host, "--data-dir", m.DataDir, "--config", m.ConfigFile, "--no-start",
	}
}

func (c *cluster) initHost(m *member, flags ...string) step {
	return func(ctx context.Context) error {
		password := []string{"env", "PATRONI_SUPERUSER_PASSWORD=" + c.Password}
		if c.store != nil {
			return c.command(m, slices.Concat(password, c.generateCommand(m), flags)...)(ctx)
		}
		return c.repeatable(c.command(m, slices.Concat(password, c.initCommand(ctx, m, c.Scope), flags)...))(ctx)
	}
}

func (c *cluster) initCommand(ctx context.Context, m *member, scope string) []string {
	return slices.Concat([]string{
		"env", "PATRONI_POSTGRESQL_BIN_DIR=" + c.binDir(c.Postgres), c.Programs.Tanist(), "init", "--scope", scope,
	}, hostFlags(m), c.serverFlags(ctx, m))
}

func needsInitFlag(flag string) action {
	return func(c *cluster, ctx context.Context) error {
		return c.checkHelpNames(ctx, flag, c.Programs.Tanist(), "init")
	}
}

// checkHelpNames tells older binaries by the help of a command.
func (c *cluster) checkHelpNames(ctx context.Context, word, program, command string) error {
	help, err := c.spare.Output(ctx, program, command, "--help")
	if err == nil && !strings.Contains(help, word) {
		return fmt.Errorf("these binaries have no %s %s %s", filepath.Base(program), command, word)
	}
	return err
}

// serverFlags are the flags of init and join that a witness does not take.
func (c *cluster) serverFlags(ctx context.Context, m *member) (flags []string) {
	if needsInitFlag("--memory")(c, ctx) == nil { // or each would size PostgreSQL for the whole machine
		flags = []string{"--memory", "1GB"}
	}
	return append(flags, c.siteFlags(m)...)
}

func (c *cluster) siteFlags(m *member) []string {
	if !c.Has(withSites) {
		return nil
	}
	return []string{"--site", []string{"seoul", "tokyo", "lima", "oslo"}[slices.Index(c.machines, m)]}
}

// joinHost creates a token, joins with it, and starts the agent.
func (c *cluster) joinHost(m *member, tokenFlags []string, joinFlags ...string) step {
	if c.store != nil {
		return sequence(c.deriveFile(m), c.adaptFile(m), startService(m))
	}
	var token string
	create := func(ctx context.Context) error {
		out, err := c.RunCtl(ctx, append([]string{"token", "create"}, tokenFlags...)...)
		token = tokenText.FindString(out)
		return err
	}
	join := func(ctx context.Context) error {
		args := []string{"bash", "-c", `exec "$@" <<<"$0"`, token, c.Programs.Tanist(), "join", c.Turn.Leader.Host}
		if !slices.Contains(joinFlags, "--witness") {
			args = append(args, c.serverFlags(ctx, m)...)
		}
		return c.command(m, slices.Concat(args, hostFlags(m), joinFlags)...)(ctx)
	}
	return sequence(c.awaiting("a token", create), c.repeatable(join), c.adaptFile(m), startService(m))
}

var tokenText = regexp.MustCompile(`tanist1_\S+`)

// joinOthers lets the empty hosts join a new leader.
func (c *cluster) joinOthers(ctx context.Context) error {
	for _, m := range c.Others(c.Turn.Leader) {
		if err := runSteps(ctx, c.joinHost(m, nil), c.AwaitEtcdMembers); err != nil {
			return err
		}
	}
	return c.catchUp(ctx)
}

// adaptFile adds the host's layout and the surroundings to a generated file.
func (c *cluster) adaptFile(m *member) step {
	return editFile(m, func() (err error) {
		if m.Config["witness"] == true {
			return nil
		}
		m.Set("watchdog.mode", "off") // a test must not reset the real machine
		m.Set("postgresql.pgpass", socketDir+"/pgpass")
		m.Set("postgresql.parameters.unix_socket_directories", socketDir)
		walDir := map[string]string{"waldir": c.volume("wal") + "/" + soakScope}
		m.Set("postgresql.basebackup", []map[string]string{walDir, {"checkpoint": "fast"}})
		m.Add("bootstrap", "initdb", walDir)
		for name, value := range map[string]string{
			"max_prepared_transactions": "10", "wal_level": "logical", "max_wal_size": "256MB", "min_wal_size": "32MB",
		} {
			m.Set("bootstrap.dcs.postgresql.parameters."+name, value)
		}
		for _, prepare := range c.OnHost {
			err = errors.Join(err, prepare(m))
		}
		return err
	})
}

// fileHeading is the comment by which init and join recognize their own file.
var fileHeading = regexp.MustCompile(`\A(#.*\n)*`)

// editFile lets edit change m.config, between reading and writing the member's file.
func editFile(m *member, edit func() error) step {
	return func(context.Context) error {
		before, err := os.ReadFile(m.ConfigFile)
		m.Config = nil
		if err := cmp.Or(err, yaml.Unmarshal(before, &m.Config)); err != nil {
			return fmt.Errorf("read the file of %s: %w", m.Name, err)
		}
		if err := edit(); err != nil {
			return err
		}
		after, err := yaml.Marshal(m.Config)
		if err != nil {
			return err
		}
		return m.WriteConfigText(string(fileHeading.Find(before)) + string(after))
	}
}

// setting is a value in the member's file, as of the last editFile.
func setting(m *member, path string) string {
	section, keys := m.Config, strings.Split(path, ".")
	for _, key := range keys[:len(keys)-1] {
		section, _ = section[key].(map[string]any) // a generated file has it
	}
	return fmt.Sprint(section[keys[len(keys)-1]])
}
