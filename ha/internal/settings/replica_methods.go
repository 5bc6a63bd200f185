package settings

import (
	"slices"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/postgres"
)

// readReplicaMethods reads the named methods of creating a replica. Each may have its own section
// in s, which is the section postgresql.
func (sr *settingsReader) readReplicaMethods(s *document.Section, names []string) []postgres.ReplicaMethod {
	var out []postgres.ReplicaMethod
	for _, name := range names {
		m := postgres.ReplicaMethod{Name: name}
		if name != postgres.MethodBaseBackup {
			m = readMethod(s.Sub(name), name)
			if problem := document.QuotingProblem(m.Command); problem != "" {
				sr.Notice("postgresql.%s.command: %s", name, problem)
			}
		}
		out = append(out, m)
	}
	if len(out) == 1 && out[0].Name == postgres.MethodBaseBackup {
		return nil // the default
	}
	return out
}

// methodNames reads create_replica_methods, also under its older name.
func methodNames(s *document.Section) []string {
	return s.Words(document.Alias(s, "create_replica_methods", "create_replica_method"))
}

// methodFlags configure the agent. As in Patroni, they are also passed to the command, unless
// no_params is set.
var methodFlags = []string{"no_params", "no_leader", "no_master", "keep_data"}

// agentArguments are arguments that the agent adds.
var agentArguments = []string{"scope", "role", "datadir", "connstring"}

// readMethod reads the section of one method. Keys that are not for the agent become arguments of
// the command.
func readMethod(s *document.Section, name string) postgres.ReplicaMethod {
	m := postgres.ReplicaMethod{
		Name:     name,
		Command:  s.Text("command", name),
		Plain:    s.Boolean("no_params", false),
		KeepData: s.Boolean("keep_data", false),
		NoLeader: s.Boolean(document.Alias(s, "no_leader", "no_master"), false),
	}
	for _, key := range s.Reader.Tree.Ordered(s.Path, s.Values) {
		reserved := agentArguments
		if m.Plain {
			reserved = methodFlags
		}
		if key != "command" && !slices.Contains(reserved, key) {
			m.Args = append(m.Args, "--"+key+"="+document.Text(s.Get(key)))
		}
	}
	return m
}
