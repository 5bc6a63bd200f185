package settings

import (
	"slices"

	"github.com/tanist-ha/tanist/internal/input/document"
	"github.com/tanist-ha/tanist/postgres"
)

// replicaMethods reads how replicas are created, from the section postgresql: names lists the
// methods, each of which may have a section of its own there.
func (b *settingsReader) replicaMethods(s *document.Section, names []string) []postgres.ReplicaMethod {
	var out []postgres.ReplicaMethod
	for _, name := range names {
		m := postgres.ReplicaMethod{Name: name}
		if name != postgres.MethodBaseBackup {
			m = readMethod(s.Sub(name), name)
			if wrong := document.QuotesOf(m.Command); wrong != "" {
				b.Notice("postgresql.%s.command: %s", name, wrong)
			}
		}
		out = append(out, m)
	}
	if len(out) == 1 && out[0].Name == postgres.MethodBaseBackup {
		return nil // as without a list
	}
	return out
}

// methodNames reads create_replica_methods, also under its older name.
func methodNames(s *document.Section) []string {
	return s.Words(document.Alias(s, "create_replica_methods", "create_replica_method"))
}

// methodFlags are for the agent. A command that gets the agent's arguments gets them, too, as
// Patroni has it.
var methodFlags = []string{"no_params", "no_leader", "no_master", "keep_data"}

// givenByAgent are arguments that the agent adds.
var givenByAgent = []string{"scope", "role", "datadir", "connstring"}

// readMethod reads the section of one method. Whatever is not for the agent is an argument of the
// command.
func readMethod(s *document.Section, name string) postgres.ReplicaMethod {
	m := postgres.ReplicaMethod{
		Name: name, Command: s.Text("command", name), Plain: s.Boolean("no_params", false), KeepData: s.Boolean("keep_data", false),
		NoLeader: s.Boolean(document.Alias(s, "no_leader", "no_master"), false),
	}
	for _, key := range s.Reader.Tree.Ordered(s.Path, s.Values) {
		own := key == "command" || m.Plain && slices.Contains(methodFlags, key) || !m.Plain && slices.Contains(givenByAgent, key)
		if !own {
			m.Args = append(m.Args, "--"+key+"="+document.Text(s.Get(key)))
		}
	}
	return m
}
