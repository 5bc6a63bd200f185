//go:build linux

package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/launcher"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

const (
	members  = 3
	loopWait = 10 * time.Second
	// clustersPerTxn lets one writer stand in for all agents. etcd takes 128 writes at once.
	clustersPerTxn = 10
)

// store is an etcd with the keys of a fleet. Only the programs that are measured use the proxy.
type store struct {
	clusters int
	server   *exec.Cmd
	url      string
	proxy    *faultproxy.Proxy
	writer   *etcd3.Backend
	session  dcs.Session
	position int
}

func (s *store) start(ctx context.Context, parent string) error {
	dir, err := os.MkdirTemp(parent, "etcd-")
	if err != nil {
		return err
	}
	servers, err := launcher.PrepareEtcd(launcher.Localhost(dir), launcher.EtcdOptions{Client: http.DefaultClient})
	if err != nil {
		return err
	}
	etcd := servers[0]
	s.server, s.url = exec.CommandContext(ctx, etcd.Args[0], etcd.Args[1:]...), etcd.URL
	if err := s.server.Start(); err != nil {
		return fmt.Errorf("start etcd: %w", err)
	}
	if err := harness.Poll(ctx, 50*time.Millisecond, func() bool { return etcd.CheckReady(ctx) == nil }); err != nil {
		return fmt.Errorf("wait for etcd: %w", err)
	}
	if s.proxy, err = faultproxy.Listen(etcd.Address); err != nil {
		return err
	}
	if s.writer, err = etcd3.New(etcd3.Config{Endpoints: []string{etcd.URL}}); err != nil {
		return err
	}
	if s.session, err = s.writer.OpenSession(ctx, 24*time.Hour); err != nil {
		return err
	}
	return errors.Join(s.writeEach(ctx, 0, s.fixedKeys), s.movePositions(ctx, 0))
}

func (s *store) close() {
	if s.writer != nil {
		_ = s.writer.Close() // the server goes anyway
	}
	if s.proxy != nil {
		_ = s.proxy.Close()
	}
	stop(s.server)
}

// stop kills a process, if it was started.
func stop(cmd *exec.Cmd) {
	if cmd != nil && cmd.Process != nil {
		_ = cmd.Process.Kill() // it fails if the process has ended
		_ = cmd.Wait()
	}
}

// counters returns connections, reads and bytes since the start.
func (s *store) counters(ctx context.Context) (c cost, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+"/metrics", nil)
	if err != nil {
		return c, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return c, err
	}
	defer resp.Body.Close()
	c.connections = s.proxy.Accepted()
	_, c.received = s.proxy.Bytes()
	err = servertest.Count(resp.Body, "grpc_server_started_total", func(label func(string) string, n int) {
		if label("grpc_method") == "Range" {
			c.reads += n
		}
	})
	return c, err
}

// writeEach writes keys of each cluster, spread evenly over a time.
func (s *store) writeEach(ctx context.Context, over time.Duration, keys func(cluster int) []dcs.Write) error {
	began := time.Now()
	for i := 0; i < s.clusters; {
		var tx dcs.Txn
		for end := min(i+clustersPerTxn, s.clusters); i < end; i++ {
			tx.Do = append(tx.Do, keys(i)...)
		}
		if _, err := s.writer.Apply(ctx, tx); err != nil {
			return fmt.Errorf("write keys: %w", err)
		}
		due := began.Add(over * time.Duration(i) / time.Duration(s.clusters))
		if err := harness.Sleep(ctx, time.Until(due)); err != nil {
			return err
		}
	}
	return nil
}

func nameOf(cluster int) string { return fmt.Sprintf("customer-%05d", cluster) }

func put(cluster int, key, value string, x dcs.Session) dcs.Write {
	return dcs.Write{Key: dcs.Prefix("", nameOf(cluster)) + key, Value: []byte(value), Session: x}
}

func (s *store) setLeader(ctx context.Context, cluster int, name string) error {
	_, err := s.writer.Apply(ctx, dcs.Txn{Do: []dcs.Write{put(cluster, "leader", name, s.session)}})
	return err
}

func (s *store) fixedKeys(cluster int) []dcs.Write {
	var history, events []string
	for i := range 20 {
		history = append(history, fmt.Sprintf(
			`[%d,%d,"no recovery target specified","2026-01-01T00:00:00.000000+00:00","m0"]`, i+1, (i+1)<<24))
		events = append(events, fmt.Sprintf(`{"at":"2026-01-01T00:00:00.123456789Z","leader":"m0","former":"m1",`+
			`"timeline":%d,"cause":"a switchover was requested","rule":"vacant.acquire","vacant_ns":12345678,`+
			`"promote_ns":123456789,"unwritable_ns":234567890}`, i+2))
	}
	return []dcs.Write{
		put(cluster, "initialize", "7400000000000000001", nil),
		put(cluster, "leader", "m0", s.session),
		put(cluster, "config", `{"ttl":30,"loop_wait":10,"retry_timeout":10,"maximum_lag_on_failover":1048576,`+
			`"postgresql":{"use_pg_rewind":true,"parameters":{"max_connections":200}}}`, nil),
		put(cluster, "history", "["+strings.Join(history, ",")+"]", nil),
		put(cluster, "events", "["+strings.Join(events, ",")+"]", nil),
		put(cluster, "tanist", `{"timeline":21}`, nil),
	}
}

// movePositions writes what the agents of busy clusters write in one loop.
func (s *store) movePositions(ctx context.Context, over time.Duration) error {
	s.position += 1 << 30
	return s.writeEach(ctx, over, func(cluster int) []dcs.Write {
		status := fmt.Sprintf(`{"optime":%d,"retain_slots":["m0","m1","m2"]}`, s.position)
		keys := []dcs.Write{put(cluster, "status", status, nil)}
		for m := range members {
			role := fmt.Sprintf(`"replica","replication_state":"streaming","receive_lsn":%d,"replay_lsn":%[1]d`,
				s.position)
			if m == 0 {
				role = `"primary"`
			}
			keys = append(keys, put(cluster, fmt.Sprint("members/m", m), fmt.Sprintf(
				`{"conn_url":"postgres://%s-%d.invalid:5432/postgres","api_url":"http://%[1]s-%[2]d.invalid:8008/patroni",`+
					`"state":"running","role":%s,"version":"4.1.4","xlog_location":%d,"timeline":21,"tanist":"0.4.0",`+
					`"tanist_format":2,"tanist_ttl":30,"tanist_dir_id":"0123456789abcdef0123456789abcdef"}`,
				nameOf(cluster), m, role, s.position), s.session))
		}
		return keys
	})
}
