package pgupgrade

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// All private servers read the member's configuration, so that they load the same libraries as the
// real one. Options on their command lines, which also beat ALTER SYSTEM, cut them off.

// Files for the private servers. They are named relative to the workspace, in which the servers are
// started, because pg_upgrade passes their options through two shells.
const (
	oldConf   = "old.conf"
	newConf   = "new.conf"
	trialConf = "trial.conf"
	trustConf = "trust.conf"
	passFile  = "pgpass"
)

// privatePort only names a socket in the private folder.
const privatePort = "50432"

// prepareServers writes those files.
func (j *job) prepareServers() (err error) {
	if j.socket, err = j.makeSocketFolder(); err != nil {
		return err
	}
	files := map[string]string{trustConf: "local all all trust\n"}
	for name, dataDir := range map[string]string{
		oldConf: j.own, newConf: j.file(newFolder), trialConf: j.file(trialFolder),
	} {
		files[name] = fmt.Sprintf("include %s\ndata_directory = %s\n",
			postgres.QuoteGUC(j.Conf.MainFile()), postgres.QuoteGUC(dataDir))
	}
	for name, text := range files {
		err = cmp.Or(err, os.WriteFile(j.file(name), []byte(text), 0o600))
	}
	return err
}

// plainValue matches a value that needs no quoting.
var plainValue = regexp.MustCompile(`^[\w.-]*$`)

// isolation returns the settings that keep a private server of that version from touching anything
// but its own data directory, and from competing for memory with the member's server.
func (j *job) isolation(major int, configFile string) map[string]string {
	settings, _ := j.Conf.Current()
	if major != j.from {
		settings = conf.WithDefaultsOf(major, settings)
	}
	s := j.Conf.Controlled(settings, nil, false) // those that pg_control records must stay the same
	maps.DeleteFunc(s, func(name, value string) bool {
		return name == "port" || name == "cluster_name" || !plainValue.MatchString(value)
	})
	maps.Copy(s, map[string]string{
		"config_file": configFile, "listen_addresses": "", "unix_socket_group": "", "external_pid_file": "external.pid",
		"archive_command": "", "synchronous_standby_names": "",
		// No subscription, pg_cron job or other worker may write what the standbys do not get.
		// The next start puts the real value into pg_control again.
		"max_worker_processes": "0", "max_logical_replication_workers": "0",
		"shared_buffers": "128MB", "huge_pages": "off",
		"logging_collector": "off", "log_destination": "stderr", "log_statement": "none", "lc_messages": "C",
		"max_slot_wal_keep_size": "-1", // 17.0 to 17.5 refuse any other
	})
	if major >= 15 {
		s["archive_library"] = ""
	}
	if major >= 17 {
		s["event_triggers"], s["transaction_timeout"], s["synchronized_standby_slots"] = "off", "0", ""
	}
	return s
}

// trusting is isolation for a server that the agent's programs log in to.
func (j *job) trusting(major int, configFile string) map[string]string {
	s := j.isolation(major, configFile)
	s["hba_file"], s["ssl"] = trustConf, "off"
	return s
}

// oldSettings keep archive_mode, without which a checkpoint would delete unarchived WAL. They also
// keep all WAL, which the standbys need if the upgrade is reverted.
func (j *job) oldSettings() map[string]string {
	s := j.trusting(j.from, oldConf)
	s["wal_keep_size"] = "1TB"
	return s
}

func (j *job) newSettings(configFile string) map[string]string {
	s := j.trusting(j.Major, configFile)
	s["archive_mode"], s["wal_keep_size"] = "off", "0"
	if value, ok := j.gainsMaxOrigins(); ok && plainValue.MatchString(value) {
		s[maxOrigins] = value
	}
	return s
}

// options writes settings as arguments of the server.
func options(settings map[string]string) (args []string) {
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		args = append(args, "-c", name+"="+settings[name])
	}
	return args
}

// sessionOptions override what ALTER ROLE and ALTER DATABASE could set against a dump or its
// restore.
const sessionOptions = "-c role=none -c statement_timeout=0 -c lock_timeout=0 -c idle_session_timeout=0 " +
	"-c idle_in_transaction_session_timeout=0 -c default_transaction_read_only=off -c synchronous_commit=off " +
	`-c default_transaction_isolation=read\ committed -c session_preload_libraries= -c local_preload_libraries= ` +
	"-c pgaudit.log=none"

// command prepares a program of the new version. It dies with the agent, and sweep finds whatever
// it has started.
func (j *job) command(name string, args ...string) program.Command {
	env := program.PlainEnvironment(program.WorksOn(j.path), "PGPASSFILE="+j.file(passFile),
		"PGOPTIONS="+sessionOptions)
	return program.Command{Path: j.programs.Path(name), Args: args, Env: env, Dir: j.path, EndWith: unix.SIGKILL}
}
