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
	"slices"
	"sync"
)

// Pool is a route.Refuser. It remembers nothing about PgBouncer, and asks it at each change, so
// that either can be restarted at any time.
type Pool struct {
	cfg       *Config
	databases map[string]string // those of cfg, with the settings that PgBouncer accepts
	log       *slog.Logger
	control   console
	pausers   map[string]*console // one for each database, as PAUSE blocks its connection
}

// Open connects to PgBouncer, and checks that it can be steered and accepts the settings. It leaves
// the databases as they are.
func Open(ctx context.Context, cfg *Config, log *slog.Logger) (*Pool, error) {
	p := &Pool{cfg: cfg, log: log, control: console{config: cfg.console}, pausers: map[string]*console{}}
	err := p.check(ctx)
	if err == nil {
		err = p.chooseSettings(ctx)
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	for name := range p.databases {
		p.pausers[name] = &console{config: cfg.console}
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

func (p *Pool) names() []string { return slices.Sorted(maps.Keys(p.databases)) }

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

// ForgetServer makes PgBouncer drop what its first login has told it, such as in_hot_standby. Only
// a change of the address does that. Use must follow.
func (p *Pool) ForgetServer(ctx context.Context) error {
	databases, err := p.show(ctx, "DATABASES", "name")
	if err == nil {
		_, err = p.write(ctx, databases, noPrimary, "5432")
	}
	if err != nil {
		return err
	}
	return p.reload(ctx)
}

// redirect makes the file and PgBouncer name address, and ends connections to any other.
func (p *Pool) redirect(ctx context.Context, databases map[string]row, address string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("read the primary's address: %w", err)
	}
	isElsewhere := func(name string) bool { return databases[name]["host"] != host || databases[name]["port"] != port }
	changed, err := p.write(ctx, databases, host, port)
	if err != nil {
		return err
	}
	if changed || slices.ContainsFunc(p.names(), isElsewhere) {
		if err := p.reload(ctx); err != nil {
			return err
		}
		if databases, err = p.show(ctx, "DATABASES", "name"); err != nil {
			return err
		}
	}
	if i := slices.IndexFunc(p.names(), isElsewhere); i >= 0 {
		return fmt.Errorf("PgBouncer does not send %s to %s after a reload %s", p.names()[i], address, p.includeHint())
	}
	return p.killStale(ctx, host, port)
}

// write makes the file name host and port, and reports whether it had to change.
func (p *Pool) write(ctx context.Context, loaded map[string]row, host, port string) (changed bool, err error) {
	global, err := p.show(ctx, "CONFIG", "key")
	if err != nil {
		return false, err
	}
	// Before 1.16 a database has no such setting, and the line would be refused.
	_, canOverride := loaded["pgbouncer"]["min_pool_size"]
	databases := maps.Clone(p.databases)
	for name, settings := range databases {
		if canOverride && hasHarmfulMinimum(settings, global) {
			databases[name] = withoutMinimum(settings)
		}
	}
	return writeDatabases(p.cfg.file, databases, host, port)
}

// reload makes PgBouncer read its files. Only newer versions report a mistake in them, so callers
// look at the result instead.
func (p *Pool) reload(ctx context.Context) error {
	if _, err := p.control.run(ctx, "RELOAD"); !errors.As(err, &commandError{}) {
		return err
	}
	return nil
}

func (p *Pool) includeHint() string {
	return fmt.Sprintf("(hint: end its configuration with `%%include %s`, and see its log)", p.cfg.file)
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
