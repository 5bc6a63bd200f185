package config

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// Each field of Config is either used by the programs, or reported as having no effect.
func TestEachKeyHasAnEffectOrIsReported(t *testing.T) {
	named := map[string]string{ // fields that nothing uses, and a file that sets them
		"RestAPI.RequestQueueSize": "restapi: {request_queue_size: 5}",
		"Log.TracebackLevel":       "log: {traceback_level: DEBUG}",
		"Log.MaxQueueSize":         "log: {max_queue_size: 10}",
		"Log.Deduplicate":          "log: {deduplicate_heartbeat_logs: true}",
	}
	used := usedSelectors(t, "../agent/patroni", "../internal/etcd/etcdmember", "../cmd/tanist",
		"../cmd/tanistctl", "../internal/config/wire", "kubeconfig", ".")
	for _, field := range fieldPaths(reflect.TypeFor[Config](), "") {
		name := field[strings.LastIndexByte(field, '.')+1:]
		if used[name] == (named[field] != "") {
			t.Errorf("%s: used is %v; list a key without effect in unused_keys.go and here", field, used[name])
		}
	}
	for field, file := range named {
		key := file[strings.IndexByte(file, '{')+1 : strings.LastIndexByte(file, ':')]
		wantNotice(t, field, file, strings.TrimSpace(key))
	}
	for key, file := range map[string]string{
		"log.loggers":                 "log: {loggers: {urllib3: DEBUG}}",
		"log.format as a list":        "log: {format: [asctime, message]}",
		"log.static_fields":           "log: {static_fields: {app: x}}",
		"pg_isready":                  "postgresql: {bin_name: {pg_isready: x}}",
		"thread_pool_size":            "thread_pool_size: 5",
		"postgresql.use_unix_socket ": "bootstrap: {dcs: {postgresql: {use_unix_socket: true}}}",
	} {
		wantNotice(t, key, file, key)
	}
	for _, quiet := range []string{
		"log: {type: json, format: [message], static_fields: {app: x}}",
		"tags: {clonefrom: true}",
		"postgresql: {use_unix_socket: true}",
	} {
		if s := mustDynamic(t, mustLoad(t, quiet), `{}`); len(s.Notices) > 0 {
			t.Errorf("%s: %q", quiet, s.Notices)
		}
	}
}

func wantNotice(t *testing.T, what, file, text string) {
	t.Helper()
	c, _, err := load(t, file)
	if err != nil {
		t.Fatal(err)
	}
	s, err := c.Dynamic(nil)
	if err != nil || !slices.ContainsFunc(s.Notices, func(n string) bool { return strings.Contains(n, text) }) {
		t.Errorf("%s: no notice has %q: %q, %v", what, text, s.Notices, err)
	}
}

// fieldPaths lists the exported fields below a type of this package, by their paths.
func fieldPaths(of reflect.Type, prefix string) (all []string) {
	for _, f := range reflect.VisibleFields(of) {
		inner := f.Type
		for inner.Kind() == reflect.Pointer || inner.Kind() == reflect.Slice {
			inner = inner.Elem()
		}
		switch {
		case !f.IsExported():
		case inner.Kind() == reflect.Struct && inner.PkgPath() == of.PkgPath():
			all = append(all, fieldPaths(inner, prefix+f.Name+".")...)
		default:
			all = append(all, prefix+f.Name)
		}
	}
	return all
}

// usedSelectors returns the names X that the programs in dirs read as something.X.
func usedSelectors(t *testing.T, dirs ...string) map[string]bool {
	t.Helper()
	used := map[string]bool{}
	for _, dir := range dirs {
		files, _ := filepath.Glob(dir + "/*.go") // the pattern is well formed
		for _, name := range files {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			assigned := map[ast.Expr]bool{}
			ast.Inspect(file, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.AssignStmt:
					for _, left := range n.Lhs {
						assigned[left] = true
					}
				case *ast.SelectorExpr:
					// reload.go only compares the fields that it cannot change.
					if !assigned[n] && !strings.Contains(name, "reload.go") {
						used[n.Sel.Name] = true
					}
				}
				return true
			})
		}
	}
	return used
}

// An old key name still works, and a notice names the new one.
func TestOldNames(t *testing.T) {
	c := mustLoad(t, minimal+"  create_replica_methods: [x]\n  x: {command: /x, no_master: true}\n")
	s := mustDynamic(t, c,
		`{"postgresql":{"parameters":{"wal_keep_segments":4},"y":{"command":"/y","no_master":true}}}`)
	if m := s.Postgres.ReplicaMethods; len(m) != 1 || !m[0].NoLeader ||
		s.Postgres.Controlled["wal_keep_size"] != "64MB" {
		t.Errorf("%+v, %v", m, s.Postgres.Controlled)
	}
	notices := strings.Join(s.Notices, "\n")
	for _, want := range []string{
		"wal_keep_segments: is an old name, and counts as wal_keep_size; write the new one",
		"y.no_master: is an old name, and counts as no_leader; write the new one",
	} {
		if !strings.Contains(notices, want) {
			t.Errorf("%q is not in:\n%s", want, notices)
		}
	}
}
