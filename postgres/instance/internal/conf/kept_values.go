package conf

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// withKeptValues returns s with the values from postgresql.conf that it asks to keep. It fails if
// the file cannot be read: to write it without them would let commits or consumers stop waiting.
func (cf *Files) withKeptValues(s postgres.Settings) (postgres.Settings, error) {
	if !s.KeepSyncNames && !s.KeepStandbySlots {
		return s, nil
	}
	raw, err := os.ReadFile(cf.MainFile())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s, fmt.Errorf("read the settings that have to stay: %w", err)
	}
	text := string(raw)
	// The file of a restored backup names the standbys of another cluster.
	isOurs := strings.HasPrefix(text, agentMark) && !cf.restored.Load()
	names := parseSettings(text)[syncNames]
	if names == "" && strings.Contains(text, includePlaceholder) && disk.MayExist(cf.placeholderPath()) {
		names = standbyPlaceholder
	}
	if s.KeepSyncNames && names != "" && isOurs {
		parameters := map[string]string{}
		maps.Copy(parameters, s.Parameters)
		parameters[syncNames] = names
		s.Parameters = parameters
	}
	if s.KeepStandbySlots {
		s.StandbySlots = ""
		if defaults, _, _ := strings.Cut(text, "\ninclude "); strings.HasPrefix(text, confMark) {
			s.StandbySlots = parseSettings(defaults)[standbySlots]
		}
	}
	return s, nil
}
