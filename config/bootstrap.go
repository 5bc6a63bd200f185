package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// Bootstrap is the section bootstrap: how a cluster is created. It has no effect on one that
// exists.
type Bootstrap struct {
	DCS           []byte           // bootstrap.dcs as JSON, keys in the order of the file; never nil
	Method        *BootstrapMethod // makes the data directory; nil: initdb
	InitDB        []string         // options of initdb, in the form --name=value
	HBA           []string         // lines for pg_hba.conf, where postgresql.pg_hba has none
	Users         []User
	PostBootstrap string // command, run with a connection string as last argument
	Never         bool   // create_cluster is false: without data, the member waits for a leader
}

func (c *Config) readBootstrap(s *document.Section) {
	b := Bootstrap{
		HBA:           s.Texts("pg_hba"),
		PostBootstrap: s.Text("post_bootstrap", s.Text("post_init", "")),
		Never:         !s.Boolean("create_cluster", true),
	}
	if wrong := document.QuotingProblem(b.PostBootstrap); wrong != "" {
		s.Reader.Warn(s.At("post_bootstrap"), wrong, "")
	}
	b.Method = readBootstrapMethod(s)
	opts, problems := document.ReadOptions(s, "initdb", []string{
		"pgdata", "nosync", "no-sync", "pwfile", "sync-only", "version",
	})
	for _, p := range problems {
		s.Reader.Fail(p.Path, p.What, p.Hint)
	}
	b.InitDB = opts
	b.Users = readUsers(s)
	dcs := s.Sub("dcs")
	b.DCS = s.Reader.Tree.OrderedJSON(dcs.Path, dcs.Values)
	document.CheckDynamicKeys(dcs)
	s.Done()
	c.Bootstrap = b
}

// User is a role to create when the cluster is created. Patroni 4 dropped it.
type User struct {
	Name     string
	Password Secret
	Options  []string // as CREATE ROLE takes them: createdb, createrole
}

func readUsers(s *document.Section) []User {
	users := s.Sub("users")
	var out []User
	for _, name := range s.Reader.Tree.Ordered(users.Path, users.Values) {
		u := users.Sub(name)
		out = append(out, User{name, readSecret(u, "password"), u.Texts("options")})
		u.Done()
	}
	if len(out) > 0 {
		s.Reader.Warn(users.Path, "is honoured here, but Patroni dropped it in version 4 and ignores it",
			"create roles in a post_bootstrap script")
	}
	return out
}

// BootstrapMethod is a command that makes the data directory of a new cluster, as from a backup.
type BootstrapMethod struct {
	Name         string
	Command      string
	Args         []string          // follow the command, as --name=value
	Plain        bool              // no_params: the agent adds neither --scope nor --datadir
	KeepRecovery bool              // keep_existing_recovery_conf
	Recovery     map[string]string // recovery_conf; nil: there is none
}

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
