//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

const (
	plainMembers = 2 // that may lead, and stream from the leader
	minMembers   = 3
)

// newSetup applies the traits to a plain cluster. Nothing runs yet.
func newSetup(m Machine, traits []Trait) *Setup {
	s := &Setup{Machine: m, Postgres: m.Postgres[0], Traits: traitNames(traits), nameFormat: "%s"}
	s.ClusterOptions = testcluster.Options{Programs: m.Programs, Scope: "demo"}
	// With hosts of their own, the rules for localhost that initdb writes admit nobody else.
	if needsRoot(m) == nil {
		s.ClusterOptions.Layout = testcluster.Namespaces
	}
	s.Settings = map[string]any{"ttl": 12, "loop_wait": 1, "retry_timeout": 5}
	s.Set("tanist.minimum_ttl", 12)
	s.Set("postgresql.use_pg_rewind", true)
	s.setParameter("max_replication_slots", 20)
	s.setParameter("max_wal_senders", 20)
	s.hbaRules = []string{
		"local all all trust",
		"host replication all all scram-sha-256",
		"host all all all scram-sha-256",
	}
	s.allowBaseDiagnoses()
	for i := range plainMembers {
		s.AddMember(fmt.Sprintf("plain%d", i+1), nil)
	}
	for _, t := range traits {
		t.Apply(s)
	}
	if len(s.Members) < minMembers {
		s.AddMember("third", nil)
	}
	return s
}

// build starts the store, and prepares the hosts.
func (s *Setup) build(ctx context.Context) (err error) {
	s.ClusterOptions.Nodes, s.ClusterOptions.PGBin = len(s.hosts()), s.Postgres.BinDir
	if next := s.NextPostgres(); next.BinDir != "" { // for majorUpgrade, wherever that version is installed
		s.ClusterOptions.Env = append(s.ClusterOptions.Env, "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin:"+next.BinDir)
	}
	if s.Cluster, err = testcluster.New(ctx, s.ClusterOptions); err != nil {
		return err
	}
	for i, m := range s.hosts() {
		m.Node = s.Nodes[i]
		m.Name = fmt.Sprintf(s.nameFormat, m.name)
	}
	for _, m := range s.hosts() {
		if err := s.prepare(m); err != nil {
			return fmt.Errorf("prepare the host of %s: %w", m.Name, err)
		}
	}
	return nil
}

// prepare writes the member's file, and lets the traits prepare its host.
func (s *Setup) prepare(m *Member) (err error) {
	parent, err := m.MakeDir("srv", 0o755)
	if err != nil {
		return err
	}
	m.DataDir = filepath.Join(parent, "data")
	m.dataDir = m.DataDir
	if m.Config, err = testcluster.BaseConfig(s.Cluster, m.Node); err != nil {
		return err
	}
	m.Set("bootstrap.dcs", maps.Clone(s.Settings))
	m.Set("bootstrap.pg_hba", s.hbaRules)
	m.Set("postgresql.basebackup", []any{map[string]any{"checkpoint": "fast"}})
	if m.tags != nil {
		m.Set("tags", m.tags)
	}
	// The judge counts the starts of the server in its own log, whichever program has started it.
	m.Set("postgresql.parameters.logging_collector", "on")
	m.Set("postgresql.parameters.log_directory", m.Dir)
	m.Set("postgresql.parameters.log_filename", filepath.Base(m.serverLog()))
	for _, prepare := range s.OnHost {
		if err := prepare(m); err != nil {
			return err
		}
	}
	m.Set("postgresql.data_dir", m.dataDir)
	return m.WriteConfig(m.Config)
}

// start starts all members but the last, lets the traits make what they need, and starts the
// clients.
func (s *Setup) start(ctx context.Context) (err error) {
	first := s.hosts()[:len(s.hosts())-1]
	for i, m := range first {
		if s.predecessor != nil && m != s.source {
			if err := m.Install(*s.predecessor); err != nil {
				return err
			}
		}
		if err := m.start(ctx); err != nil {
			return err
		}
		// The first host makes the data, unless it needs the others for a store.
		if i == 0 && s.Kind != testcluster.EmbedEtcdStore {
			if err := s.Await(ctx, "the first primary", m.isPrimary); err != nil {
				return err
			}
		}
	}
	if s.Kind == testcluster.EmbedEtcdStore {
		if err := s.Members[len(s.Members)-1].createStore(ctx); err != nil {
			return err
		}
	}
	s.Turn = &Turn{}
	if s.Turn.Leader, err = s.awaitLeader(ctx, nil); err != nil {
		return err
	}
	if err := RunSteps(ctx, s.awaitStreaming, s.startClients); err != nil {
		return err
	}
	return RunSteps(ctx, s.onStart...)
}

// createStore runs the agent until the embedded etcd exists, which needs all of its first members.
// The agent can get no data meanwhile, so that it joins later as in any other set-up.
func (m *Member) createStore(ctx context.Context) error {
	config := maps.Clone(m.Config)
	config["tags"] = map[string]any{"nofailover": true} // it does not bootstrap
	postgresql := maps.Clone(config["postgresql"].(map[string]any))
	postgresql["create_replica_methods"], postgresql["none"] = []string{"none"}, map[string]any{"command": "false"}
	config["postgresql"] = postgresql
	if err := errors.Join(m.WriteConfig(config), m.start(ctx)); err != nil {
		return err
	}
	err := m.Setup.Await(ctx, "the embedded etcd", func(ctx context.Context) error {
		if !m.RespondsOK(ctx, "/liveness") {
			return fmt.Errorf("%s does not answer", m.Name)
		}
		if !strings.Contains(m.Log(), "takes part in its cluster") { // the others have a quorum without it
			return fmt.Errorf("the etcd member of %s has not joined", m.Name)
		}
		_, err := m.Setup.Store.Get(ctx, "health")
		return err
	})
	return errors.Join(err, m.stop(ctx), m.WriteConfig(m.Config))
}

func (m *Member) isPrimary(ctx context.Context) error {
	if !m.RespondsOK(ctx, "/primary") {
		return fmt.Errorf("%s does not answer /primary with 200", m.Name)
	}
	return nil
}

// close ends everything. With a folder, it first saves the logs and configuration files there.
func (s *Setup) close(logs string) error {
	for _, f := range s.CleanUp {
		f()
	}
	if s.Cluster == nil {
		return nil
	}
	defer s.Cluster.Close() // only the first error is reported
	if logs != "" {
		if err := s.SaveLogs(logs); err != nil {
			return fmt.Errorf("save the logs: %w", err)
		}
	}
	return s.Cluster.Close()
}
