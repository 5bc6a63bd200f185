package conf

import (
	"maps"
	"path/filepath"
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

// Overridden returns a message for each conflict between the agent's configuration and a change
// that has bypassed it. ALTER SYSTEM wins over postgresql.conf, and loses to the command line.
func (cf *Files) Overridden() []string {
	configured, controlled := cf.validation.written.Load(), cf.validation.controlled.Load()
	if configured == nil || controlled == nil {
		return nil
	}
	inFile := maps.Clone(*configured)
	maps.Copy(inFile, *controlled)
	onCommandLine := cf.Controlled(postgres.Settings{Parameters: *configured, Controlled: *controlled}, nil, false)
	altered, _ := readSettings(filepath.Join(cf.Data.Path, "postgresql.auto.conf"))
	var messages []string
	for _, name := range slices.Sorted(maps.Keys(altered)) {
		differs := func(from map[string]string) bool {
			value, ok := from[name]
			return ok && canonical(name, value) != canonical(name, altered[name])
		}
		switch {
		case name == syncNames || slices.Contains(recoveryNames, name):
			// The agent takes the settings of replication out of that file.
		case differs(onCommandLine):
			messages = append(messages, "ALTER SYSTEM SET "+name+" has no effect, because the agent sets that "+
				"parameter (hint: ALTER SYSTEM RESET "+name+", and use "+whereToSet(name)+")")
		case differs(inFile):
			messages = append(messages,
				"the configured "+name+" is overridden by ALTER SYSTEM (hint: ALTER SYSTEM RESET "+name+", and reload)")
		}
	}
	return append(messages, cf.handEdits(*configured)...)
}

// canonical gives the spellings of a controlled parameter's value one form, such as true and on.
func canonical(name, value string) string {
	for _, c := range postgres.ControlledParameters() {
		if c.Name != name {
			continue
		}
		if checked, err := c.Check(value); err == nil {
			return checked
		}
	}
	return value
}

func whereToSet(name string) string {
	switch name {
	case "listen_addresses", "port":
		return "postgresql.listen in the member's file"
	case "cluster_name":
		return "the scope"
	}
	return "tanistctl edit-config -p"
}
