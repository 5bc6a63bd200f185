package conf

import (
	"maps"
	"path/filepath"
)

// The placeholder (safety 15.6) would block every commit on a restored backup of a standby. So it
// is in a file that backup tools omit because of its name (PostgreSQL documentation, "Backing Up
// the Data Directory"). The file is never deleted: a process may have read the line that includes
// it just before a promotion's list replaces that line.
const (
	standbyPlaceholder = "__tanist_standby_placeholder__" // as in package ha
	placeholderFile    = "pgsql_tmp"
	includePlaceholder = "\n# Commits wait forever on a copy that has this file. Delete it there, and reload.\n" +
		"include_if_exists '" + placeholderFile + "'\n"
)

func (cf *Files) placeholderPath() string { return filepath.Join(cf.Dir, placeholderFile) }

// writeWithPlaceholder is writeSettings for a standby that lists the placeholder.
func (cf *Files) writeWithPlaceholder(defaults, params, recovery map[string]string) (bool, error) {
	params = maps.Clone(params)
	params[syncNames] = ""
	text, err := cf.renderConf(defaults, params, recovery)
	if err != nil {
		return false, err
	}
	line := confMark + "\n" + syncNames + " = '" + standbyPlaceholder + "'\n"
	created, err := cf.writeIfChanged(cf.placeholderPath(), []byte(line))
	if err != nil {
		return false, err
	}
	changed, err := cf.writeIfChanged(cf.MainFile(), append(text, includePlaceholder...))
	return created || changed, err
}
