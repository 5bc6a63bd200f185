package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/input/document"
)

// reservedMethodKeys configure the agent, or are set by it. Other keys become arguments of the
// command.
var reservedMethodKeys = []string{
	"command", "no_params", "keep_existing_recovery_conf", "recovery_conf", "scope", "datadir",
}

// readBootstrapMethod reads the section of the method that creates a new cluster. It returns nil
// for initdb.
func readBootstrapMethod(s *document.Section) *BootstrapMethod {
	name := s.Text("method", "initdb")
	if name == "initdb" || name == "" {
		return nil
	}
	own := s.Sub(name)
	m := &BootstrapMethod{
		Name:         name,
		Command:      own.Text("command", ""),
		Plain:        own.Boolean("no_params", false),
		KeepRecovery: own.Boolean("keep_existing_recovery_conf", false),
	}
	switch wrong := document.QuotingProblem(m.Command); {
	case m.Command == "":
		s.Reader.Fail(s.At("method"), fmt.Sprintf("names %q, and bootstrap.%s has no command", name, name),
			"write the command there, or remove the method, so that initdb is used")
	case wrong != "":
		s.Reader.Fail(own.At("command"), wrong, "")
	}
	if own.Has("recovery_conf") {
		m.Recovery = readRecovery(own.Sub("recovery_conf"))
	}
	for _, key := range s.Reader.Tree.Ordered(own.Path, own.Values) {
		if !slices.Contains(reservedMethodKeys, key) {
			m.Args = append(m.Args, "--"+key+"="+document.Text(own.Get(key)))
		}
	}
	return m
}

// readRecovery reads how far a restored cluster is to recover.
func readRecovery(s *document.Section) map[string]string {
	out := map[string]string{}
	for _, name := range document.SortedKeys(s.Values) {
		value := ""
		if on, isBool := s.Get(name).(bool); isBool {
			value = document.ParameterText(name, on)
		} else {
			value = s.Text(name, "")
		}
		if !slices.Contains(ha.RecoveryParameters, name) && !strings.HasPrefix(name, "recovery_target") {
			s.Reader.Fail(s.At(name), "is not a recovery setting",
				"PostgreSQL's documentation lists them under \"Archive Recovery\" and \"Recovery Target\"")
			continue
		}
		out[name] = value
	}
	return out
}
