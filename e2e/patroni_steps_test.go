//go:build linux

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// scriptCluster is a cluster of Patroni or of tanist that runs the steps of testdata/patroni.
type scriptCluster struct {
	*cluster
	files     map[string]map[string]any // the configuration of each member
	variables map[string]string         // addresses and paths, which steps write as ${NAME}
	frozen    bool                      // whether the store is frozen
	writer    *testcluster.Node         // the member of the last write step
	mark      string                    // the WAL position of the last write step
}

// scriptLoopWait is the loop_wait of a scriptCluster.
const scriptLoopWait = time.Second

func newScriptCluster(t testing.TB, programs testcluster.Programs, binDir string) *scriptCluster {
	s := &scriptCluster{files: map[string]map[string]any{}, variables: map[string]string{}}
	s.cluster = newCluster(t, testcluster.Options{Programs: programs, PGBin: binDir, Nodes: 4, Config: s.initialConfig})
	archive, err := s.MakeDir("archive")
	s.must(err)
	s.variables["archive"] = archive
	for _, n := range s.Nodes {
		s.variables[n.Name+".host"], s.variables[n.Name+".port"] = n.Host, strconv.Itoa(n.PGPort)
		s.variables[n.Name+".api"], s.variables[n.Name+".data"] = n.RESTAddress(), n.DataDir
	}
	return s
}

func (s *scriptCluster) initialConfig(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	cfg, err := testcluster.BaseConfig(c, n)
	if err != nil {
		return nil, err
	}
	testcluster.Set(cfg, "bootstrap.dcs.loop_wait", int(scriptLoopWait.Seconds()))
	testcluster.Set(cfg, "bootstrap.dcs.postgresql.parameters.wal_level", "logical")
	testcluster.Set(cfg, "bootstrap.dcs.postgresql.parameters.wal_receiver_status_interval", "1s")
	s.files[n.Name] = cfg
	return cfg, nil
}

// scriptActions are the steps that do something. Each gets the rest of its line.
var scriptActions = map[string]func(s *scriptCluster, args string){
	// start, stop, kill MEMBER...: kill ends the server, too.
	"start": func(s *scriptCluster, args string) {
		for _, n := range s.members(args) {
			s.must(n.Start())
		}
	},
	"stop": func(s *scriptCluster, args string) {
		for _, n := range s.members(args) {
			s.mustDo(n.Stop)
		}
	},
	"kill": func(s *scriptCluster, args string) {
		for _, n := range s.members(args) {
			s.mustDo(n.KillHost)
		}
	},
	// set MEMBER PATH YAML changes a member's file, and has a running agent read it.
	"set": func(s *scriptCluster, args string) {
		n, args := s.member(args)
		path, value, _ := strings.Cut(args, " ")
		testcluster.Set(s.files[n.Name], path, s.yaml(value))
		s.must(n.WriteConfig(s.files[n.Name]))
		if n.Running() {
			s.must(n.Reload())
		}
	},
	// patch MEMBER YAML changes the dynamic configuration.
	"patch": func(s *scriptCluster, args string) {
		n, change := s.member(args)
		s.awaitHealthCheck(n, "/config", http.StatusOK) // a new cluster has a leader a moment earlier
		s.request(n, http.MethodPatch, "/config", "200", change)
	},
	// post MEMBER PATH STATUS YAML sends a request, whose answer must have that status.
	"post": func(s *scriptCluster, args string) {
		n, args := s.member(args)
		words := strings.SplitN(args, " ", 3)
		s.request(n, http.MethodPost, words[0], words[1], words[2])
	},
	// ctl ARGUMENT... runs patronictl or tanistctl.
	"ctl": func(s *scriptCluster, args string) { s.ctl(strings.Fields(args)...) },
	// sql MEMBER STATEMENT
	"sql": func(s *scriptCluster, args string) { s.query(s.member(args)) },
	// write MEMBER writes WAL, which the steps replayed and advanced wait for.
	"write": func(s *scriptCluster, args string) {
		s.writer, _ = s.member(args)
		s.mark = s.markWAL(s.writer)
	},
	// store freeze, store thaw
	"store": func(s *scriptCluster, args string) {
		if s.frozen = args == "freeze"; s.frozen {
			s.must(s.Store.Freeze())
		} else {
			s.must(s.Store.Thaw())
		}
	},
}

// scriptConditions are the steps that wait until something is true. After the word keeps, it must
// stay true for a while instead.
var scriptConditions = map[string]func(s *scriptCluster, args string) (ok bool, seen string){
	// primary MEMBER, standby MEMBER
	"primary": func(s *scriptCluster, args string) (bool, string) {
		n, _ := s.member(args)
		code := n.HealthStatus(s.t.Context(), "/primary")
		return code == http.StatusOK, fmt.Sprint("status ", code)
	},
	"standby": func(s *scriptCluster, args string) (bool, string) {
		n, _ := s.member(args)
		got := s.queryValue(n, "select pg_is_in_recovery()")
		return got == "true", got
	},
	// streams MEMBER STANDBY...: these stream from the member, and no others.
	"streams": func(s *scriptCluster, args string) (bool, string) {
		n, want := s.member(args)
		got := s.queryValue(n, `select string_agg(application_name, ' ' order by application_name)
			from pg_stat_replication where state = 'streaming' and replay_lsn is not null`)
		unready := func(m *testcluster.Node) bool { return m.HealthStatus(s.t.Context(), "/health") != http.StatusOK }
		return got == want && !slices.ContainsFunc(s.members(want), unready), got
	},
	// has MEMBER SLOT..., lacks MEMBER SLOT...
	"has": func(s *scriptCluster, args string) (bool, string) {
		n, slots := s.member(args)
		got := s.slotsAmong(n, slots)
		return len(strings.Fields(got)) == len(strings.Fields(slots)) && !strings.HasPrefix(got, failedQuery), got
	},
	"lacks": func(s *scriptCluster, args string) (bool, string) {
		got := s.slotsAmong(s.member(args))
		return got == "", got
	},
	// replayed MEMBER...: they have what was written last.
	"replayed": func(s *scriptCluster, args string) (bool, string) {
		for _, n := range s.members(args) {
			if got := s.queryValue(n, "select pg_last_wal_replay_lsn() >= '"+s.mark+"'"); got != "true" {
				return false, n.Name + ": " + got
			}
		}
		return true, ""
	},
	// advanced MEMBER SLOT...: they pass what was written last, while consumers read on the
	// primary.
	"advanced": func(s *scriptCluster, args string) (bool, string) {
		n, names := s.member(args)
		slots := strings.Fields(names)
		if err := s.advanceSlots(s.writer, slices.DeleteFunc(slices.Clone(slots), s.isMember)); err != nil {
			return false, err.Error()
		}
		return s.slotsPassed(n, s.mark, slots)
	},
	// key NAME VALUE, as in an outcome.
	"key": func(s *scriptCluster, args string) (bool, string) {
		name, want, _ := strings.Cut(args, " ")
		keys := outcome{}
		if err := s.readKeys(keys); err != nil {
			return false, err.Error()
		}
		return keys.at(name) == s.withPlaceholders(want), keys.at(name)
	},
	// yields MEMBER VALUE QUERY
	"yields": func(s *scriptCluster, args string) (bool, string) {
		n, args := s.member(args)
		want, sql, _ := strings.Cut(args, " ")
		got := s.queryValue(n, sql)
		return got == want, got
	},
	// answers MEMBER PATH TEXT: the reply contains the text, ignoring spaces.
	"answers": func(s *scriptCluster, args string) (bool, string) {
		n, args := s.member(args)
		path, text, _ := strings.Cut(args, " ")
		_, reply, err := n.REST(s.t.Context(), http.MethodGet, path, nil)
		return strings.Contains(strings.ReplaceAll(reply, " ", ""), text), reply + errText(err)
	},
	// logs MEMBER TEXT
	"logs": func(s *scriptCluster, args string) (bool, string) {
		n, text := s.member(args)
		return strings.Contains(n.Log(), text), "no such line"
	},
}

// play takes one step.
func (s *scriptCluster) play(step string) {
	s.t.Helper()
	line, keeps := strings.CutPrefix(os.Expand(step, s.variable), "keeps ")
	verb, args, _ := strings.Cut(line, " ")
	if act := scriptActions[verb]; act != nil {
		act(s, args)
		return
	}
	holds := func() (bool, string) { return scriptConditions[verb](s, args) }
	if !keeps {
		eventually(s.t, step, holds)
		return
	}
	end := time.Now().Add(12 * scriptLoopWait) // no event signals that nothing happens
	eventually(s.t, step, func() (bool, string) {
		if ok, seen := holds(); !ok {
			s.t.Fatalf("%s: seen: %s", step, seen)
		}
		return time.Now().After(end), ""
	})
}

func (s *scriptCluster) variable(name string) string {
	if s.variables[name] == "" {
		s.t.Fatalf("there is no ${%s}", name)
	}
	return s.variables[name]
}

func (s *scriptCluster) isMember(name string) bool { return s.files[name] != nil }

// member takes the name of a member from the beginning of args.
func (s *scriptCluster) member(args string) (n *testcluster.Node, rest string) {
	name, rest, _ := strings.Cut(args, " ")
	at := slices.IndexFunc(s.Nodes, func(n *testcluster.Node) bool { return n.Name == name })
	if at < 0 {
		s.t.Fatalf("there is no member %q", name)
	}
	return s.Nodes[at], rest
}

func (s *scriptCluster) members(names string) (nodes []*testcluster.Node) {
	for name := range strings.FieldsSeq(names) {
		n, _ := s.member(name)
		nodes = append(nodes, n)
	}
	return nodes
}

func (s *scriptCluster) yaml(text string) (value any) {
	s.must(yaml.Unmarshal([]byte(text), &value))
	return value
}

func (s *scriptCluster) request(n *testcluster.Node, method, path, status, body string) {
	s.mustDo(func(ctx context.Context) error {
		code, reply, err := n.RESTWithoutTimeout(ctx, method, path, s.yaml(body))
		if err == nil && strconv.Itoa(code) != status {
			err = fmt.Errorf("%s %s: %d %s, want %s", method, path, code, reply, status)
		}
		return err
	})
}

// failedQuery is the prefix of the value of a failed query.
const failedQuery = "failed: "

// queryValue is the result of a query on a server that may be down.
func (s *scriptCluster) queryValue(n *testcluster.Node, sql string, args ...any) string {
	ctx, cancel := s.ctx()
	defer cancel()
	rows, err := s.SQL(ctx, n, sql, args...)
	if err != nil {
		return failedQuery + err.Error()
	}
	return strings.Join(slices.Concat(rows...), " ")
}

// slotsAmong returns those of the named slots that a server has.
func (s *scriptCluster) slotsAmong(n *testcluster.Node, names string) string {
	return s.queryValue(n, `select slot_name from pg_replication_slots
		where slot_name = any($1) and not temporary and restart_lsn is not null`, strings.Fields(names))
}
