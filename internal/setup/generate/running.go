package generate

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/config/secretfile"
	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/pg/hba"
	"github.com/tanist-ha/tanist/postgres"
)

// FromServer returns the file with which an agent takes over a running server, and the roles that
// the server lacks for it. It changes nothing.
func FromServer(s *Server, o Options) (*File, []Role, error) {
	running := s.facts.Running
	f, self, err := startFile(o, cmp.Or(running["cluster_name"], defaultScope))
	if err != nil {
		return nil, nil, err
	}
	f.setClusterDefaults()
	f.setPostgresAddresses(self, f.listenOf(running, self))
	f.setFolders(s.facts)
	f.setSuperuser(s)
	missing, rules, err := f.setClusterRoles(s.facts)
	if err != nil {
		return nil, nil, err
	}
	f.setControlled(s.facts)
	f.setParameters(s.facts.Set)
	f.keepServerTLS(running["ssl"] == "on")
	f.keepSlots(s.facts.Slots)
	if err := f.setAccessRules(s.facts, rules); err != nil {
		return nil, nil, err
	}
	return f, missing, f.check(config.LoadAgent)
}

// listenOf returns the addresses that the server listens on, with the member's among them.
func (f *File) listenOf(running map[string]string, self member) string {
	hosts := strings.FieldsFunc(running["listen_addresses"], func(c rune) bool { return c == ',' || c == ' ' })
	own := listenHost(self.address)
	port, _ := strconv.Atoi(running["port"]) // the server shows a number
	switch {
	case slices.Contains(hosts, "*"):
		hosts = []string{"*"}
	case slices.Contains(hosts, own), slices.Contains(hosts, allAddresses) && !strings.Contains(own, ":"):
	case own == "127.0.0.1" && slices.Contains(hosts, "localhost"):
	default:
		hosts = withoutCovered(append(hosts, own))
		f.notef("after its next restart the server also listens on %s: check which clients postgresql.pg_hba "+
			"allows", own)
	}
	return listenText(hosts, port)
}

func (f *File) setFolders(s facts) {
	dataDir, configFile := s.Running["data_directory"], s.Running["config_file"]
	f.set("postgresql.data_dir", dataDir)
	if dir := filepath.Dir(configFile); dir != dataDir {
		f.set("postgresql.config_dir", dir)
	}
	if base := strings.TrimSuffix(filepath.Base(configFile), ".conf"); base != "postgresql" {
		f.set("postgresql.config_base_name", base)
	}
	f.setDefault("postgresql.bin_dir", s.BinDir)
	if s.Database != "postgres" {
		f.set("postgresql.database", s.Database)
	}
}

// setSuperuser lets the agent log in as we did.
func (f *File) setSuperuser(s *Server) {
	if s.facts.IsSocket {
		f.set("postgresql.use_unix_socket", true)
	}
	f.set(roles+"superuser.username", s.login["user"])
	for _, v := range append([][2]string{{"password"}}, loginVariables...) {
		if value := s.login[v[0]]; value != "" && f.get(roles+"superuser."+v[0]+secretfile.Suffix) == nil {
			f.set(roles+"superuser."+v[0], value)
		}
	}
}

// spareSlots is the room for standbys and clones beside the slots that a server has.
const spareSlots = 5

// setControlled copies the parameters that all members must agree on, whoever has set them: the
// agent would override them with its defaults.
func (f *File) setControlled(s facts) {
	for _, c := range postgres.ControlledParameters() {
		if c.Never {
			continue
		}
		given := cmp.Or(s.Set[c.Name].Value, s.Running[c.Name])
		value, err := c.Check(given)
		if err != nil || c.Name == "wal_log_hints" { // pg_rewind needs that
			value = c.Default
		}
		if c.Name == "max_replication_slots" || c.Name == "max_wal_senders" {
			n, _ := strconv.Atoi(value) // Check has returned a number
			value = strconv.Itoa(max(n, len(s.Slots)+spareSlots))
		}
		if running := s.Running[c.Name]; value != running && !c.InFile {
			f.notef("%s becomes %s instead of %s with the next restart", c.Name, value, running)
		}
		f.setParameter(shared+"parameters", c.Name, value)
	}
}

// agentParameters are set by the agent, or belong to a recovery that is over.
var agentParameters = []string{
	"hba_file", "ident_file", "primary_conninfo", "primary_slot_name", "promote_trigger_file",
}

// setParameters copies the other parameters. Those that may hold a secret or a path of this machine
// stay in the member's file, as anybody can read the cluster's settings.
func (f *File) setParameters(set map[string]parameter) {
	for _, name := range slices.Sorted(maps.Keys(set)) {
		value := set[name].Value
		switch {
		case postgres.IsControlled(name), slices.Contains(agentParameters, name):
		case strings.HasPrefix(name, "recovery_target"):
		case set[name].ByAlterSystem && !slices.Contains(ha.RecoveryParameters, name):
			// Standbys copy postgresql.auto.conf. The agent takes only recovery settings out of it.
		case document.IsCommand(name), redact.SecretName(name), redact.Text(value) != value,
			strings.Contains(name, "."), strings.HasPrefix(value, "/"):
			f.setParameter("postgresql.parameters", name, value)
		default:
			f.setParameter(shared+"parameters", name, value)
		}
	}
	if set["synchronous_standby_names"].Value != "" {
		f.notef("synchronous_standby_names is set, and would apply to every future primary: replace it with " +
			"synchronous_mode in bootstrap.dcs")
	}
}

// keepServerTLS keeps the secret from replacing a certificate that the server's clients know.
func (f *File) keepServerTLS(isOn bool) {
	switch {
	case !f.has("tls.secret"):
	case isOn:
		f.set("postgresql.parameters.ssl", "on")
		f.notef("the server keeps its certificate; members verify it only if their roles have sslmode and sslrootcert")
	case f.get("postgresql.parameters.ssl_cert_file") != nil: // it is not in use
		f.remove("postgresql.parameters.ssl_cert_file")
		f.remove("postgresql.parameters.ssl_key_file")
	}
}

// setParameter writes a number without quotes, unless that would change it, as with 0600.
func (f *File) setParameter(section, name, value string) {
	if n, err := strconv.Atoi(value); err == nil && strconv.Itoa(n) == value {
		f.setIn(section, name, n)
		return
	}
	f.setIn(section, name, value)
}

// keepSlots protects the slots that the server has: their consumers would lose changes.
func (f *File) keepSlots(names []string) {
	if len(names) == 0 {
		return
	}
	var ignored []map[string]string
	for _, name := range names {
		ignored = append(ignored, map[string]string{"name": name})
	}
	f.set("bootstrap.dcs.ignore_slots", ignored)
	f.notef("the replication slots %s stay on this server only; move them from ignore_slots to slots "+
		"if they are to survive a failover (docs/slots.md)", strings.Join(names, ", "))
}

// setAccessRules copies pg_hba.conf and pg_ident.conf with the files that they include. The rules
// for the cluster's roles come first, so that no other rule rejects them.
func (f *File) setAccessRules(s facts, clusterRules []string) error {
	for _, file := range []struct {
		key, parameter string
		lines          []string
	}{{"pg_hba", "hba_file", clusterRules}, {"pg_ident", "ident_file", nil}} {
		path := s.Running[file.parameter]
		rules, err := hba.Read(path, s.Major)
		if err != nil {
			return fmt.Errorf("read the server's %s: %w", file.parameter, err)
		}
		for _, r := range rules {
			if !slices.Contains(file.lines, r.String()) {
				file.lines = append(file.lines, r.String())
			}
		}
		if slices.ContainsFunc(file.lines, func(line string) bool { return redact.Text(line) != line }) {
			f.set("postgresql."+file.key, file.lines)
			f.notef("%s contains a secret, so it stays in each member's file, where tanistctl cannot change it",
				file.key)
		} else if len(file.lines) > 0 {
			f.remove("postgresql." + file.key)
			f.set(shared+file.key, file.lines)
		}
		if managed := filepath.Join(filepath.Dir(s.Running["config_file"]), file.key+".conf"); path != managed {
			f.notef("after its next restart the server reads %s instead of %s", managed, path)
		}
	}
	return nil
}
