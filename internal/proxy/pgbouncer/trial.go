package pgbouncer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// trialPrefix begins the names of the databases that exist during a trial.
const trialPrefix = "tanist-trial-"

// chooseSettings sets p.databases to the configured settings that PgBouncer accepts. One line that
// it refuses would keep all later ones on a former primary, and PgBouncer from starting again.
func (p *Pool) chooseSettings(ctx context.Context) error {
	lines, former, err := readDatabases(p.cfg.file)
	if err != nil {
		return err
	}
	p.databases = maps.Clone(p.cfg.databases)
	changed := slices.DeleteFunc(p.names(), func(name string) bool {
		written, exists := former[name]
		settings := p.databases[name]
		return exists && (written == strings.TrimSpace(settings) || written == withoutMinimum(settings))
	})
	for len(changed) > 0 {
		accepted, err := p.try(ctx, changed, lines)
		if err != nil || accepted == len(changed) {
			return err
		}
		name, instead := changed[accepted], "it keeps its previous settings"
		if settings, exists := former[name]; exists {
			p.databases[name] = settings
		} else {
			instead = "it is left out"
			delete(p.databases, name)
		}
		p.log.Error("PgBouncer refuses the settings of a database, and "+instead+
			" (hint: its log says why; correct pgbouncer.databases, and restart this command)", "database", name)
		changed = changed[accepted+1:]
	}
	return nil
}

// try lets PgBouncer load the settings of the databases under other names, and returns how many it
// has accepted before the first that it refuses. Then the file has lines again. Only the new names
// tell the outcome, as RELOAD of an older PgBouncer reports no failure.
func (p *Pool) try(ctx context.Context, names []string, lines string) (accepted int, err error) {
	prefix := fmt.Sprintf("%s%08x-", trialPrefix, rand.Uint32())
	trial := databaseLine(prefix+"file", noPrimary, "5432", "")
	for i, name := range names {
		trial += databaseLine(fmt.Sprint(prefix, i), noPrimary, "5432", p.databases[name])
	}
	if err := writeLines(p.cfg.file, trial+lines); err != nil {
		return 0, err
	}
	defer func() {
		err = errors.Join(err, writeLines(p.cfg.file, lines), p.reload(context.WithoutCancel(ctx)))
	}()
	if err := p.reload(ctx); err != nil {
		return 0, err
	}
	loaded, err := p.show(ctx, "DATABASES", "name")
	if err != nil {
		return 0, err
	}
	if loaded[prefix+"file"] == nil {
		return 0, fmt.Errorf("PgBouncer does not read pgbouncer.file at a reload %s", p.includeHint())
	}
	for loaded[fmt.Sprint(prefix, accepted)] != nil {
		accepted++
	}
	return accepted, nil
}
