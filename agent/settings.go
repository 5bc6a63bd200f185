package agent

import (
	"bytes"
	"fmt"
	"sync"

	"github.com/tanist-ha/tanist/ha"
)

// baseSettings are Config.Settings, which the dynamic configuration overrides.
type baseSettings struct {
	mu      sync.Mutex
	base    ha.Settings
	dynamic []byte // the last dynamic configuration that could be used
}

// newBaseSettings starts with given, or with the defaults if that is nil.
func newBaseSettings(given *ha.Settings) *baseSettings {
	if given != nil {
		return &baseSettings{base: *given}
	}
	b := &baseSettings{base: ha.DefaultSettings()}
	b.base.Postgres.HBA = DefaultHBA()
	return b
}

// parse implements ha.Parse.
func (b *baseSettings) parse(raw []byte) (ha.Settings, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s, err := ha.Merge(b.base, raw)
	if err == nil && raw != nil {
		b.dynamic = raw
	}
	return s, err
}

// replace changes the base, and passes the resulting settings to apply. If the node parses another
// dynamic configuration meanwhile, apply may have undone that change, so it is called again.
func (b *baseSettings) replace(base ha.Settings, apply func(ha.Settings)) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for {
		dynamic := b.dynamic
		s, err := ha.Merge(base, dynamic)
		if err != nil {
			return fmt.Errorf("reload the settings: %w", err)
		}
		b.base = base
		b.mu.Unlock() // apply waits for the node, which may wait for parse
		apply(s)
		b.mu.Lock()
		if bytes.Equal(dynamic, b.dynamic) {
			return nil
		}
	}
}
