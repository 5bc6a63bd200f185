package pgbouncer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// check refuses a PgBouncer that cannot be steered, and warns of settings that harm clients.
func (p *Pool) check(ctx context.Context) error {
	settings, err := p.show(ctx, "CONFIG", "key")
	if err != nil {
		return fmt.Errorf("%w (hint: PgBouncer must run, and have the user of pgbouncer.console in admin_users)", err)
	}
	if err := p.checkLoginRetry(settings["server_login_retry"]["value"]); err != nil {
		return err
	}
	// If the same host is the primary again after a reset, killStale finds no connection to drop.
	if settings["tcp_keepalive"]["value"] == "0" || settings["tcp_keepidle"]["value"] == "0" {
		p.log.Warn("PgBouncer's tcp_keepidle is not in force: after a reset of the primary's host, dead connections " +
			"may fill the pool for hours (hint: set tcp_keepidle = 5 and tcp_keepintvl = 5, and leave tcp_keepalive on)")
	}
	if settings["so_reuseport"]["value"] == "1" && !p.control.isUnixSocket {
		return errors.New("PgBouncer has so_reuseport, so each connection to its TCP port may reach another " +
			"process, and some would stay paused (hint: run this command once for each process, with the process's " +
			"unix_socket_dir as the host of pgbouncer.console, and a pgbouncer.file of its own)")
	}
	// A user in stats_users may read all of the above, and would fail only at the first switchover.
	admins := strings.FieldsFunc(settings["admin_users"]["value"], func(r rune) bool { return r == ',' || r == ' ' })
	if user := p.cfg.console.User; user != "pgbouncer" && !slices.Contains(admins, user) {
		return fmt.Errorf("%s is not allowed to pause PgBouncer (hint: add it to admin_users)", user)
	}
	for _, name := range slices.Sorted(maps.Keys(p.cfg.databases)) {
		if hasHarmfulMinimum(p.cfg.databases[name], settings) {
			p.log.Warn("min_pool_size makes PgBouncer refuse clients after a pause, so the database gets "+
				"min_pool_size=0 (hint: write that in pgbouncer.databases; it needs PgBouncer 1.16)", "database", name)
		}
	}
	return checkWritable(p.cfg.file)
}

func (p *Pool) checkLoginRetry(value string) error {
	const hint = "(hint: set server_login_retry = 0.25)"
	switch seconds, err := strconv.ParseFloat(value, 64); {
	case err != nil || seconds > 1:
		return fmt.Errorf("PgBouncer's server_login_retry is %s: a login that a pause interrupts would stall "+
			"all clients for that many seconds %s", value, hint)
	case seconds == 0:
		p.log.Warn("PgBouncer's server_login_retry is 0: it repeats a refused login without any delay, which floods " +
			"a primary that is at its connection limit " + hint)
	}
	return nil
}

// hasHarmfulMinimum reports whether a database with these settings is paused and has a
// min_pool_size. PgBouncer would log in during the pause, close that login itself, count it as
// failed, and refuse clients after the pause until the next one has succeeded.
func hasHarmfulMinimum(settings string, global map[string]row) bool {
	own, _ := parseSettings(settings)
	inForce := func(key string) string { return cmp.Or(own[key], global[key]["value"]) }
	least, _ := strconv.Atoi(inForce("min_pool_size"))
	return least > 0 && !strings.EqualFold(inForce("pool_mode"), "session")
}

// withoutMinimum overrides min_pool_size for good. To restore it after each pause would take
// another RELOAD, at which some versions close all connections to servers.
func withoutMinimum(settings string) string { return strings.TrimSpace(settings + " min_pool_size=0") }
