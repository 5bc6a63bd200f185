// Package pgbouncer makes a PgBouncer on this host follow the primary, through its admin console
// and one file that its configuration includes.
package pgbouncer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Pool is a route.Refuser. It remembers nothing about PgBouncer, and asks it at each change, so
// that either can be restarted at any time.
type Pool struct {
	cfg     *Config
	log     *slog.Logger
	control console
	pausers map[string]*console // one for each database, as PAUSE blocks its connection
}

// Open connects to PgBouncer, and checks that it can be steered. It changes nothing.
func Open(ctx context.Context, cfg *Config, log *slog.Logger) (*Pool, error) {
	p := &Pool{cfg: cfg, log: log, control: console{config: cfg.console}, pausers: map[string]*console{}}
	for name := range cfg.databases {
		p.pausers[name] = &console{config: cfg.console}
	}
	if err := p.check(ctx); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// Close closes the connections to the console.
func (p *Pool) Close() {
	p.control.close()
	for _, c := range p.pausers {
		c.close()
	}
}

func (p *Pool) check(ctx context.Context) error {
	settings, err := p.show(ctx, "CONFIG", "key")
	if err != nil {
		return fmt.Errorf("%w (hint: PgBouncer must run, and have the user of pgbouncer.console in admin_users)", err)
	}
	retry := settings["server_login_retry"]["value"]
	if seconds, err := strconv.ParseFloat(retry, 64); err != nil || seconds > 1 {
		return fmt.Errorf("PgBouncer's server_login_retry is %s: a login that a pause interrupts would stall "+
			"all clients for that many seconds (hint: set server_login_retry = 0)", retry)
	}
	// A user in stats_users may read all of the above, and would fail only at the first switchover.
	admins := strings.FieldsFunc(settings["admin_users"]["value"], func(r rune) bool { return r == ',' || r == ' ' })
	if user := p.cfg.console.User; user != "pgbouncer" && !slices.Contains(admins, user) {
		return fmt.Errorf("%s may not pause PgBouncer (hint: add it to admin_users)", user)
	}
	return checkWritable(p.cfg.file)
}

// show runs a SHOW command, and returns its rows by the value of one column.
func (p *Pool) show(ctx context.Context, what, key string) (map[string]row, error) {
	rows, err := p.control.run(ctx, "SHOW "+what)
	byKey := map[string]row{}
	for _, r := range rows {
		byKey[r[key]] = r
	}
	return byKey, err
}

// Hold pauses the databases, and returns when their transactions have ended. It skips those in
// session mode, where one idle client would block the pause.
func (p *Pool) Hold(ctx context.Context) error {
	settings, err := p.show(ctx, "CONFIG", "key")
	if err != nil {
		return err
	}
	databases, err := p.show(ctx, "DATABASES", "name")
	if err != nil {
		return err
	}
	var pauses sync.WaitGroup
	errs := make([]error, len(p.pausers))
	for i, name := range p.names() {
		db, exists := databases[name]
		mode := db["pool_mode"]
		if mode == "" {
			mode = settings["pool_mode"]["value"]
		}
		if exists && mode != "session" {
			pauses.Go(func() { _, errs[i] = p.pausers[name].runUntilDone(ctx, "PAUSE "+quote(name)) })
		}
	}
	pauses.Wait()
	return errors.Join(errs...)
}

func (p *Pool) names() []string { return slices.Sorted(maps.Keys(p.cfg.databases)) }

// Use points the databases at address, unless that is empty, and resumes them.
func (p *Pool) Use(ctx context.Context, address string) error {
	// Its answer also shows that PgBouncer has read a PAUSE that was sent just before.
	databases, err := p.show(ctx, "DATABASES", "name")
	if err != nil {
		return err
	}
	if address != "" {
		if err := p.redirect(ctx, databases, address); err != nil {
			return err
		}
	}
	if err := p.resume(ctx); err != nil {
		return err
	}
	for _, c := range p.pausers { // now, so that a drain does not wait for a login
		if err := c.connect(ctx); err != nil {
			return err
		}
	}
	return nil
}

// noPrimary is a folder for sockets that cannot exist. PgBouncer's log shows it.
const noPrimary = "/dev/null/no-primary"

// Refuse makes clients fail as for a server that is down. Unlike DISABLE, that covers connected
// clients, and lasts through a restart of PgBouncer.
func (p *Pool) Refuse(ctx context.Context) error { return p.Use(ctx, noPrimary+":5432") }

// redirect makes the file and PgBouncer name address, and ends connections to any other.
func (p *Pool) redirect(ctx context.Context, databases map[string]row, address string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("read the primary's address: %w", err)
	}
	isElsewhere := func(name string) bool { return databases[name]["host"] != host || databases[name]["port"] != port }
	changed, err := writeDatabases(p.cfg, host, port)
	if err != nil {
		return err
	}
	if changed || slices.ContainsFunc(p.names(), isElsewhere) {
		if _, err := p.control.run(ctx, "RELOAD"); err != nil {
			return err
		}
		if databases, err = p.show(ctx, "DATABASES", "name"); err != nil {
			return err
		}
	}
	if i := slices.IndexFunc(p.names(), isElsewhere); i >= 0 {
		return fmt.Errorf("PgBouncer does not send %s to %s after a reload "+
			"(hint: end its configuration with `%%include %s`, and see its log)", p.names()[i], address, p.cfg.file)
	}
	return p.killStale(ctx, host, port)
}

// killStale drops the connections of databases that still wait for a former primary. After the loss
// of its host they would hang for minutes, and fill the pool. Idle ones PgBouncer closes itself.
func (p *Pool) killStale(ctx context.Context, host, port string) error {
	servers, err := p.control.run(ctx, "SHOW SERVERS")
	if err != nil {
		return err
	}
	for _, name := range p.names() {
		isStale := func(s row) bool {
			// RECONNECT sets close_needed too, so the address has to differ as well.
			return s["database"] == name && s["close_needed"] == "1" && s["state"] != "idle" && s["state"] != "used" &&
				(s["port"] != port || !isAddressOf(ctx, host, s["addr"]))
		}
		if !slices.ContainsFunc(servers, isStale) {
			continue
		}
		p.log.Warn("connections to the former primary remain: dropping all clients of the database", "database", name)
		if _, err := p.control.run(ctx, "KILL "+quote(name)); err != nil {
			return err
		}
	}
	return nil
}

// isAddressOf reports whether host, a name or an address, is known to have the address ip.
func isAddressOf(ctx context.Context, host, ip string) bool {
	ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	want, _ := netip.ParseAddr(ip)                             // an invalid one matches nothing
	all, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // close_needed decides without an answer
	return slices.ContainsFunc(all, func(a netip.Addr) bool { return a.Unmap() == want.Unmap() })
}

// resume resumes the databases that PAUSE or KILL has paused. For any other it would be an error.
func (p *Pool) resume(ctx context.Context) error {
	databases, err := p.show(ctx, "DATABASES", "name")
	if err != nil {
		return err
	}
	for _, name := range p.names() {
		if databases[name]["paused"] == "1" {
			if _, err := p.control.run(ctx, "RESUME "+quote(name)); err != nil {
				return err
			}
		}
	}
	return nil
}
