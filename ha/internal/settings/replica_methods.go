package settings

import (
	"slices"
	"strings"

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

// methodNames reads create_replica_methods, also under its older name. As in Patroni, a mapping
// stands for the list of its keys, and its values have no effect.
func (sr *settingsReader) methodNames(s *document.Section) []string {
	key := document.Alias(s, "create_replica_methods", "create_replica_method")
	mapping, isMapping := s.Get(key).(map[string]any)
	if !isMapping {
		return s.Words(key)
	}
	names := s.Reader.Tree.Ordered(s.At(key), mapping)
	sr.Notice("%s is a mapping, so its keys are used as the list [%s], and the options below them have no effect; "+
		"write it as a list, and put the options of a method under postgresql.METHOD",
		document.ShowPath(s.At(key)), strings.Join(names, ", "))
	return names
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
