//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

type action func(*cluster, context.Context) error

// soakOperation is a task from the guides. It ends with the members that it began with.
type soakOperation struct {
	entry
	steps         int // among how many of its first repeatable steps the fault is drawn
	lines         int // and among how many of their first lines
	play          action
	needs         action // says why the operation cannot be played; may be nil
	withoutChores []string
}

func operation(name, about string, steps int, play action) soakOperation {
	return soakOperation{entry: entry{name, about}, steps: steps, lines: 2, play: play}
}

// printing is for commands with more or fewer lines of progress.
func (o soakOperation) printing(lines int) soakOperation {
	o.lines = lines
	return o
}

func (o soakOperation) needing(needs action, withoutChores ...string) soakOperation {
	o.needs, o.withoutChores = needs, withoutChores
	return o
}

// The operations of the calm cluster.
var (
	monitoring     = operation("monitor", "for a while, the cluster is only watched", 1, (*cluster).monitor)
	goroutineCount = operation("quit-agents", "each agent dumps its goroutines", 3, (*cluster).countGoroutines)
)

func soakOperations() []soakOperation {
	everyday := everydayOperations()
	for i, o := range everyday {
		everyday[i].play = oneAtATime(o.play)
	}
	return slices.Concat(everyday, hostOperations(), memberOperations(), dataOperations())
}

func everydayOperations() []soakOperation {
	return []soakOperation{
		monitoring, goroutineCount,
		operation("switchover", "to a standby", 1, (*cluster).switchToStandby),
		operation("restart", "of one server", 1, (*cluster).restartOne).printing(1),
		operation("rolling-restart", "for another max_connections", 2, (*cluster).changeMaxConnections),
		operation("minor-upgrade", "its rolling restart of all servers", 1, (*cluster).restartAll).printing(4),
		operation("tags", "a standby is excluded from failovers, and included again", 2, (*cluster).changeTags),
		operation("mode", "the replication mode is changed", 1, (*cluster).changeMode),
		operation("pgbouncer", "its clients live through a switchover", 1, (*cluster).usePgBouncer),
		operation("standby-cluster", "one is cloned, and follows a switchover", 2, (*cluster).useStandbyCluster),
		operation("settings", "a parameter is mistyped before a restart", 2, (*cluster).mistypeParameter),
		operation("reinit", "a standby is cloned again", 1, (*cluster).reinitStandby).printing(5),
		operation("pause", "a standby is restarted in maintenance mode", 3, (*cluster).maintainCluster),
		operation("reexec", "the agents go back to the last release, and are upgraded", 1,
			(*cluster).upgradeAgents).printing(3),
		operation("access", "an access rule and the monitor's user are added", 2, (*cluster).changeAccess),
		operation("password", "the replication password is changed", 2, (*cluster).changePassword),
		operation("rotate-secret", "tls.secret is replaced", 2, (*cluster).rotateSecret),
		operation("slot", "a logical slot lives through a switchover", 2, (*cluster).useSlot),
		operation("tablespace", "a table moves to a new tablespace, or back", 2, (*cluster).moveTable),
		operation("database", "a database is dropped, and created again", 1, (*cluster).recreateDatabase).
			needing(nil, databaseChore),
		operation("batch-job", "a load and a rewrite with 100 MB of WAL", 1, (*cluster).runBatchJob).printing(6),
		operation("vacuum-catalogs", "system catalogs are rewritten", 1, (*cluster).rewriteCatalogs).printing(3),
	}
}

func (c *cluster) anyStandby() *member { return pick(c.random, c.Others(c.Turn.Leader)) }

// leafStandby is one from which no other streams, so that strict mode can do without it.
func (c *cluster) leafStandby() *member { return c.Others(c.Turn.Leader)[1] }

func (c *cluster) monitor(ctx context.Context) error {
	scrape := func(ctx context.Context) (err error) {
		for _, m := range c.Members {
			_, _, errMember := m.REST(ctx, "GET", "/metrics", nil)
			err = errors.Join(err, errMember)
		}
		return err
	}
	return c.repeatable(sequence(c.ctlOnce("list"), c.ctlOnce("events"), scrape, c.Idle))(ctx)
}

func (c *cluster) switchToStandby(ctx context.Context) error {
	if err := c.catchUp(ctx); err != nil {
		return err
	}
	return c.switchTo(c.Candidate(ctx))(ctx)
}

func (c *cluster) switchTo(m *member) step { return c.promoteWith("switchover", m) }

func (c *cluster) promoteWith(command string, m *member) step {
	return c.achieve("select host(inet_server_addr()) = '"+m.Host+"'", command, "--candidate", m.Name, "--force")
}

// demote switches over if a fault has made m the leader.
func (c *cluster) demote(m *member) step {
	return sequence(c.findLeader, func(ctx context.Context) error {
		if c.Turn.Leader != m {
			return nil
		}
		return c.switchToStandby(ctx)
	})
}

func (c *cluster) restartOne(ctx context.Context) error {
	return c.tanistctl("restart", c.Scope, pick(c.random, c.Members).Name, "--force")(ctx)
}

func (c *cluster) restartAll(ctx context.Context) error {
	return c.tanistctl("restart", "--rolling", "--force")(ctx)
}

func (c *cluster) changeTags(ctx context.Context) error {
	m := c.leafStandby()
	set := func(isExcluded bool) step {
		return sequence(editFile(m, func() error {
			for _, tag := range []string{"nofailover", "noloadbalance", "nosync"} {
				m.Set("tags."+tag, isExcluded)
			}
			return nil
		}), c.tanistctl("reload", "--force"))
	}
	isOut := func(ctx context.Context) error {
		if m.RespondsOK(ctx, "/replica") || m.RespondsOK(ctx, "/sync") {
			return errors.New("its health checks still pass")
		}
		return nil
	}
	return runSteps(ctx, set(true), c.awaiting("the tags of "+m.Name+" to apply", isOut), set(false))
}

func (c *cluster) changeMode(ctx context.Context) error {
	mode := pick(c.random, []string{"off", "on", "quorum"})
	c.Set("synchronous_mode", mode)
	c.Synchronous = mode != "off"
	return c.tanistctl("edit-config", "--force", "-s", "synchronous_mode="+mode,
		"-s", fmt.Sprint("synchronous_mode_strict=", c.Synchronous && c.random.IntN(2) == 0))(ctx)
}

func (c *cluster) editParameter(name, value string) step {
	return c.tanistctl("edit-config", "--force", "-p", name+"="+value)
}

// checkParameter requires the value on all members.
func (c *cluster) checkParameter(name, want string) step {
	return func(ctx context.Context) (err error) {
		for _, m := range c.Members {
			err = errors.Join(err, m.ExpectValue(ctx, want, "show %s", name))
		}
		return err
	}
}

func (c *cluster) changeMaxConnections(ctx context.Context) error {
	value := strconv.Itoa(80 + c.random.IntN(80))
	return runSteps(ctx, c.editParameter("max_connections", value), c.repeatable(sequence(
		c.ctlOnce("restart", "--pending", "--rolling", "--force"), c.checkParameter("max_connections", value))))
}

func (c *cluster) mistypeParameter(ctx context.Context) error {
	value := fmt.Sprintf("%dMB", 2+c.random.IntN(30))
	return runSteps(ctx, c.editParameter("work_men", value), c.restartOne, c.catchUp,
		c.editParameter("work_men", "null"), c.editParameter("work_mem", value),
		c.awaiting("the setting", c.checkParameter("work_mem", value)))
}

func (c *cluster) reinitStandby(ctx context.Context) error {
	m := c.anyStandby()
	reinit := c.ctlOnce("reinit", c.Scope, m.Name, "--force", "--wait")
	return c.repeatableAs(reinit, sequence(c.demote(m), reinit))(ctx)
}

func (c *cluster) maintainCluster(ctx context.Context) error {
	return runSteps(ctx, c.tanistctl("pause", "--for", "2h", "--wait"),
		c.tanistctl("restart", c.Scope, c.anyStandby().Name, "--force"), c.tanistctl("resume", "--wait"))
}

// upgradeAgents lets the fault strike only during the upgrade, as the release has known bugs. One
// of them is that it does not work behind a web proxy.
func (c *cluster) upgradeAgents(ctx context.Context) error {
	var steps []step
	runInstalled := c.awaiting("the agents to run the installed binary", c.checkBinaries)
	for _, release := range c.Machine.Predecessors {
		if !c.Has(webProxy) {
			c.round.count("downgrade")
			steps = append(steps, c.install(release), c.ctlOnce("reexec", "--force"), runInstalled,
				c.awaitApplications, c.catchUp)
		}
	}
	return runSteps(ctx, sequence(steps...), c.install(c.Programs), c.tanistctl("reexec", "--force"), runInstalled)
}

func (c *cluster) checkBinaries(context.Context) error {
	for _, m := range c.Members {
		if pid := m.AgentPID(); !procs.Runs(m.Program())(pid) || procs.RunsReplaced(pid) {
			return fmt.Errorf("the agent of %s does not", m.Name)
		}
	}
	return nil
}

func (c *cluster) install(p testcluster.Programs) step {
	return func(context.Context) (err error) {
		for _, m := range c.Members {
			err = errors.Join(err, m.Install(p))
		}
		return err
	}
}

func (c *cluster) changeAccess(ctx context.Context) error {
	rule := []string{"hostssl", "all", "reports", "samenet", "scram-sha-256"}
	return runSteps(ctx, c.tanistctl(append([]string{"hba", "add"}, rule...)...),
		c.tanistctl("monitor-user", "--force"), c.tanistctl(append([]string{"hba", "remove"}, rule...)...))
}

// editFiles changes the files of all members.
func (c *cluster) editFiles(edit func(*member)) step {
	var steps []step
	for _, m := range c.Members {
		steps = append(steps, editFile(m, func() error { edit(m); return nil }))
	}
	return sequence(steps...)
}

func (c *cluster) changePassword(ctx context.Context) error {
	password := fmt.Sprintf("p%x", c.random.Uint64())
	return runSteps(ctx, c.sql("alter role replicator password '"+password+"'"), c.catchUp,
		c.editFiles(func(m *member) { m.Set("postgresql.authentication.replication.password", password) }),
		c.tanistctl("reload", "--force"), c.restartOne)
}

func (c *cluster) rotateSecret(ctx context.Context) error {
	secret := fmt.Sprintf("s%016x%016x", c.random.Uint64(), c.random.Uint64())
	add := c.editFiles(func(m *member) {
		m.Set("tls.previous_secret", setting(m, "tls.secret"))
		m.Set("tls.secret", secret)
	})
	remove := c.editFiles(func(m *member) { m.Set("tls.previous_secret", nil) })
	return runSteps(ctx, add, c.tanistctl("reexec", "--force"), c.catchUp, remove, c.tanistctl("reexec", "--force"))
}

func (c *cluster) useSlot(ctx context.Context) error {
	slot := fmt.Sprint("changes", c.Turn.Number)
	set := func(value string) step { return c.ctlOnce("edit-config", "--force", "-s", "slots."+slot+"="+value) }
	consume := sequence(c.checkLeader, c.commitPrepared,
		c.sql("select count(*) from pg_logical_slot_get_binary_changes('"+slot+"', null, null)", "checkpoint"))
	isEverywhere := c.awaiting("all members to have the slot", c.SlotMoves(slot, "confirmed_flush_lsn", consume))
	return runSteps(ctx, set("{type: logical, database: postgres, plugin: test_decoding}"), c.catchUp, isEverywhere,
		c.switchToStandby, c.catchUp, isEverywhere, c.repeatable(set("null")))
}

// moveTable takes the backup that the guide demands after CREATE TABLESPACE.
func (c *cluster) moveTable(ctx context.Context) error {
	name := tablespaces[1]
	const exists = "select count(*) from pg_tablespace where spcname = '%s'"
	create := func(ctx context.Context) error {
		if count, err := c.Primary().QueryValue(ctx, exists, name); err != nil || count != "0" {
			return err
		}
		return c.Primary().Execute(ctx, c.createTablespace(name))
	}
	move := c.sql("alter table documents set tablespace " + pick(c.random, []string{name, name, "pg_default"}))
	return runSteps(ctx, c.repeatable(sequence(c.findLeader, create, move, c.catchUp)), c.tanistctl("backup"))
}

func (c *cluster) recreateDatabase(ctx context.Context) error {
	return c.repeatable(sequence(
		c.sql("drop database if exists tenant", "drop database if exists shop", "create database shop tablespace fast"),
		c.writeToEachDatabase, c.catchUp))(ctx)
}

func (c *cluster) writeToEachDatabase(ctx context.Context) error {
	ctx, cancel := c.WithTimeout(ctx)
	defer cancel()
	return eachDatabase(ctx, c.Primary(), func(conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, "create table if not exists visits (n int); insert into visits values (1)")
		return err
	})
}

func (c *cluster) runBatchJob(ctx context.Context) error {
	return c.psql("drop table if exists batch; create table batch (id int primary key, body text)",
		"insert into batch select i, repeat(md5(i::text), 50) from generate_series(1, 20000) i",
		"select pg_logical_emit_message(true, 'a record that spans segments', repeat('x', 20 << 20))",
		"cluster batch using batch_pkey", "delete from batch where id > 100", "vacuum full batch")(ctx)
}

// rewriteCatalogs holds each lock for a while, as the rewrite of a large catalog does. The last
// command of each transaction gives its commit the process title of such a rewrite.
func (c *cluster) rewriteCatalogs(ctx context.Context) error {
	var statements []string
	for _, catalog := range []string{"pg_class", "pg_proc", "pg_type"} {
		const rewrite = "do 'begin cluster %[1]s using %[1]s_oid_index; perform pg_sleep(2); end'; cluster %[1]s"
		statements = append(statements, fmt.Sprintf(rewrite, catalog))
	}
	return c.psql(statements...)(ctx)
}

// psql prints a command tag for each statement: the lines at which a fault can strike.
func (c *cluster) psql(statements ...string) step {
	args := []string{"psql", "-X", "-v", "ON_ERROR_STOP=1", "dbname=postgres keepalives_idle=2 " + c.ConsumerDSN()}
	for _, statement := range statements {
		args = append(args, "-c", statement)
	}
	return c.repeatable(c.command(c.spare, args...))
}
