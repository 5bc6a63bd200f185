//go:build linux

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testtools"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// remoteSite is a cluster and its backup host, in network namespaces that have no route out. Its
// PATH begins with wrappers, which point the tools at each host's files in place of /etc.
type remoteSite struct {
	*cluster
	wrappers string
	leader   *testcluster.Node
}

// The keys of the S3 server. With static keys, no client looks for a metadata service.
const (
	s3Key    = "tanist-test"
	s3Secret = "tanist-test-secret"
	s3Port   = "9000"
	sshPort  = "2222"
)

func newRemoteSite(t *testing.T) *remoteSite {
	tier.NeedAll(t)
	if os.Getenv("MINIO") == "" {
		t.Skip("make test-repositories installs the servers, and runs this")
	}
	wrappers, err := os.MkdirTemp("", "tanist-wrappers-") // not t.TempDir, which only root may read
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(wrappers) })
	s := &remoteSite{wrappers: wrappers, cluster: newCluster(t, testcluster.Options{
		Nodes: 2, Scope: "batman", Layout: testcluster.Namespaces, Dynamic: map[string]any{
			"synchronous_mode": true, "ttl": 20, "loop_wait": 2, "retry_timeout": 8,
		},
		Env: []string{
			"PATH=" + wrappers + ":/usr/sbin:/usr/bin:/sbin:/bin", "AWS_EC2_METADATA_DISABLED=true",
		},
	})}
	s.must(os.Chmod(wrappers, 0o755))
	s.script("tanistctl", fmt.Sprintf(`exec %s -c %s "$@"`, s.Programs.Tanistctl(), s.Nodes[0].ConfigFile))
	return s
}

func (s *remoteSite) script(name, text string) {
	s.must(os.WriteFile(filepath.Join(s.wrappers, name), []byte("#!/bin/sh\n"+text+"\n"), 0o755))
}

// wrap gives an installed program more options. Below an agent, $TESTNODE is its host's folder.
func (s *remoteSite) wrap(name, options string) {
	program, err := exec.LookPath(name)
	s.must(err)
	s.script(name, fmt.Sprintf(`PGHOST=$TESTNODE/s exec %s %s "$@"`, program, options))
}

func (s *remoteSite) write(name, text string) string {
	path, err := s.WriteFile(name, text)
	s.must(err)
	return path
}

// awaitPort waits until a server listens.
func (s *remoteSite) awaitPort(address string) {
	eventually(s.t, address+" listens", func() (bool, string) {
		conn, err := s.Dial(s.t.Context(), "tcp", address)
		return err == nil && conn.Close() == nil, fmt.Sprint(err)
	})
}

// startS3 starts MinIO on the backup host, with TLS and the bucket "backups".
func (s *remoteSite) startS3() {
	program, err := testtools.InstallFile(os.Getenv("MINIO"), s.wrappers)
	s.must(err)
	files, err := s.Authority.Issue(s.Address, s.Address) // older pgBackRest compares only names
	s.must(err)
	s.run("sh", "-c", fmt.Sprintf("mkdir -p certs s3/backups && cp %s certs/public.crt && cp %s certs/private.key",
		files.Cert, files.Key))
	address := s.Address + ":" + s3Port
	_, _, err = s.Spawn("minio", "env", "MINIO_ROOT_USER="+s3Key, "MINIO_ROOT_PASSWORD="+s3Secret,
		"MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off",
		program, "server", "--quiet", "--address", address, "--certs-dir", "certs", "s3")
	s.must(err)
	s.awaitPort(address)
}

// startSSH lets the cluster's user log in to each host. The backup host has the name "backup".
func (s *remoteSite) startSSH() {
	key := s.Dir + "/ssh-key" // of the user and of all hosts
	s.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
	s.run("sh", "-c", fmt.Sprintf("echo '*' $(cat %s.pub) >known-hosts", key))
	s.wrap("ssh", "-F "+s.write("ssh.conf", strings.Join([]string{
		"Port " + sshPort, "BatchMode yes", "IdentityFile " + key, "UserKnownHostsFile " + s.Dir + "/known-hosts",
		"UpdateHostKeys no", "KexAlgorithms curve25519-sha256", "Host backup", "HostName " + s.Address, "",
	}, "\n")))
	conf := s.write("sshd.conf", strings.Join([]string{
		"HostKey " + key, "AuthorizedKeysFile " + key + ".pub", "StrictModes no", "PasswordAuthentication no",
		"PidFile none", "SetEnv PATH=" + s.wrappers + ":/usr/bin:/bin", "",
	}, "\n"))
	hosts := map[string]func(context.Context, ...string) (string, int, error){s.Address: s.Run}
	for _, n := range s.Nodes {
		hosts[n.Host] = n.Run
	}
	var servers sync.WaitGroup
	s.t.Cleanup(servers.Wait)
	for host, run := range hosts {
		address := host + ":" + sshPort
		servers.Go(func() {
			out, _, err := run(s.t.Context(), "/usr/sbin/sshd", "-D", "-f", conf, "-o", "ListenAddress="+address)
			if s.t.Context().Err() == nil {
				s.t.Errorf("sshd on %s has ended: %v\n%s", host, err, out)
			}
		})
		s.awaitPort(address)
	}
}
