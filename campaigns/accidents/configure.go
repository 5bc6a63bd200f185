//go:build linux

package accidents

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// A member's configuration is a directory, whose files are merged: the generated one, and these.
const (
	generatedFile = "etc/00-generated.yml"

	hostSettings = `watchdog: {mode: "off"}
postgresql:
  data_dir: %[1]q
  bin_dir: %[2]q
  pgpass: %[3]s/pgpass
  parameters: {unix_socket_directories: %[3]q, shared_buffers: 32MB}
`
	checkpointSettings = `bootstrap:
  dcs:
    postgresql:
      parameters: {checkpoint_timeout: 30s, max_wal_size: %dMB, min_wal_size: 32MB}
`
	strictSettings  = "bootstrap: {dcs: {synchronous_mode: true, synchronous_mode_strict: true}}\n"
	quorumSettings  = "bootstrap: {dcs: {synchronous_mode: quorum}}\n"
	walDiskSettings = "bootstrap: {initdb: [{encoding: UTF8}, data-checksums, {waldir: %q}]}\n"

	ttlSettings = `bootstrap:
  dcs: {ttl: %[1]d, loop_wait: %[2]d, retry_timeout: %[3]d, tanist: {minimum_ttl: %[1]d}}
`
	electionSettings = "embedetcd: {election_timeout: %d, heartbeat_interval: %d}\n"

	archiveSettings = `bootstrap:
  dcs:
    postgresql:
      parameters: {archive_mode: "on", archive_timeout: 60, archive_command: "%[1]s archive-push %%p"}
      recovery_conf: {restore_command: "%[1]s archive-get %%f %%p"}
`
	pgBackRestSettings = `[global]
repo1-path=%[1]s/pgbackrest
compress-type=lz4
archive-async=%[2]s
lock-path=%[3]s/lock
spool-path=%[4]s/spool
log-level-file=off

[batman]
pg1-path=%[5]s
pg1-socket-path=%[3]s
`
	// patroniSettings follow the generated file as far as Patroni allows.
	patroniSettings = `scope: batman
name: %[1]s
restapi: {listen: "%[2]s:8008", connect_address: "%[3]s:8008"}
etcd3: {hosts: %[4]q}
bootstrap:
  dcs:
    ttl: %[5]d
    loop_wait: 2
    retry_timeout: 8
    failsafe_mode: true
    maximum_lag_on_failover: 1048576
    postgresql: {use_pg_rewind: true}
  initdb: [{encoding: UTF8}, data-checksums]
postgresql:
  listen: %[2]s:5432
  connect_address: %[3]s:5432
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator, password: replicator}
  pg_hba: [local all all peer, host replication replicator all scram-sha-256, host all all all scram-sha-256]
`
)

// configure writes the files of a host. With tanist, the hosts before it must be running.
func (s *scenario) configure(ctx context.Context, n *testcluster.Node) (err error) {
	plainFile := n.ConfigFile // that of testcluster.BaseConfig
	if n.ConfigFile, err = n.MakeDir("etc", 0o755); err != nil {
		return err
	}
	switch {
	case s.job.Patroni:
		err = s.configurePatroni(n)
	case s.cell.setup.has(separateEtcd):
		err = os.Rename(plainFile, filepath.Join(n.Dir, generatedFile))
	default:
		err = s.initOrJoin(ctx, n)
	}
	return errors.Join(err, s.addSettings(n))
}

// address is how the other members reach n.
func (s *scenario) address(n *testcluster.Node) string {
	if s.cell.setup.has(names) {
		return n.DNSName()
	}
	return n.Host
}

// members formats the name (1) and the address (2) of each member, as a list.
func (s *scenario) members(format string) string {
	var all []string
	for _, n := range s.Nodes {
		all = append(all, fmt.Sprintf(format, n.Name, s.address(n)))
	}
	return strings.Join(all, ",")
}

func etcdDir(n *testcluster.Node) string { return n.DataDir + ".etcd" }

// initOrJoin runs the README's commands. The hosts have no systemd, so these start nothing.
func (s *scenario) initOrJoin(ctx context.Context, n *testcluster.Node) error {
	n.Scheme = "https"
	first := s.Nodes[0]
	args := []string{s.Programs.Tanist(), "init", "--scope", s.Scope}
	// All hosts share this machine's memory. Releases before 0.7.0 lack the flag.
	if help, _ := run(ctx, n, s.Programs.Tanist(), "init", "--help"); strings.Contains(help, "--memory") {
		args = append(args, "--memory", "1GB")
	}
	if n != first {
		const script = `"$1" -c "$2" token create | "$3" join "${@:4}"`
		args = []string{
			"bash", "-o", "pipefail", "-c", script, "bash",
			s.Programs.Tanistctl(), first.ConfigFile, s.Programs.Tanist(), s.address(first),
		}
	}
	if s.cell.setup.has(threeSites) {
		args = append(args, "--site", s.siteOf(n))
	}
	_, err := run(ctx, n, append(args, "--name", n.Name, "--address", s.address(n), "--data-dir", n.DataDir,
		"--no-start", "--config", filepath.Join(n.Dir, generatedFile))...)
	return err
}

// configurePatroni gives the host a member of etcd, which shares the disk as the embedded one does.
func (s *scenario) configurePatroni(n *testcluster.Node) error {
	address := s.address(n)
	n.Machine.AddService("etcd", "etcd", "--name", n.Name, "--data-dir", etcdDir(n),
		"--listen-peer-urls", "http://"+n.Host+":2380", "--initial-advertise-peer-urls", "http://"+address+":2380",
		"--listen-client-urls", "http://"+n.Host+":2379", "--advertise-client-urls", "http://"+address+":2379",
		"--initial-cluster", s.members("%s=http://%s:2380"))
	_, err := n.WriteFile(generatedFile,
		fmt.Sprintf(patroniSettings, n.Name, n.Host, address, s.members("%[2]s:2379"), int(patroniTTL.Seconds())))
	return err
}

// addSettings adds the host's directories, and the cell's set-up.
func (s *scenario) addSettings(n *testcluster.Node) (err error) {
	files := map[string]string{
		"etc/20-host.yml": fmt.Sprintf(hostSettings, n.DataDir, s.PGBin, n.SocketDir),
	}
	addIf := func(applies bool, name, text string) {
		if applies {
			files["etc/"+name+".yml"] = text
		}
	}
	has, ttl, election := s.cell.setup.has, int(s.ttl().Seconds()), s.election().Milliseconds()
	loopWait := max(1, ttl/5)
	addIf(s.cell.group == ordinary, "25-checkpoints", fmt.Sprintf(checkpointSettings, s.maxWALSize()))
	addIf(has(strict), "30-strict", strictSettings)
	addIf(has(quorum), "31-quorum", quorumSettings)
	hasOtherTTL := !s.job.Patroni && s.ttl() != s.cell.ttlOfFile()
	addIf(hasOtherTTL, "35-ttl", fmt.Sprintf(ttlSettings, ttl, loopWait, (ttl-loopWait)/2))
	addIf(election > 0 && !has(separateEtcd), "36-election", fmt.Sprintf(electionSettings, election, election/10))
	addIf(s.cell.settings != "", "45-accident", s.cell.settings)
	addIf(s.isPreferred(n), "46-tags", "tags: {sync_priority: 2}\n")
	if s.walDisk != nil && n == s.Nodes[0] {
		files["etc/37-wal.yml"] = fmt.Sprintf(walDiskSettings, filepath.Join(s.walDisk.Dir, "pg_wal"))
	}
	if s.repository != nil {
		spool := "n"
		if s.cell.setup.has(archiveAsync) {
			spool = "y"
		}
		files["etc/40-archive.yml"] = fmt.Sprintf(archiveSettings, strings.Join(pgBackRest(), " "))
		err = n.MountFile("/etc/pgbackrest.conf",
			fmt.Sprintf(pgBackRestSettings, s.repository.Dir, spool, n.SocketDir, n.Machine.Disk.Dir, n.DataDir))
	}
	for name, text := range files {
		_, errWrite := n.WriteFile(name, text)
		err = errors.Join(err, errWrite)
	}
	return err
}

func pgBackRest(args ...string) []string {
	return append([]string{"pgbackrest", "--stanza=batman"}, args...)
}

func (s *scenario) createStanza(ctx context.Context) error {
	if s.repository == nil {
		return nil
	}
	// An asynchronous archive-push may hold pgBackRest's lock.
	return testcluster.Await(ctx, "the stanza", func(ctx context.Context) error {
		_, err := run(ctx, s.primary, pgBackRest("stanza-create")...)
		return err
	})
}
