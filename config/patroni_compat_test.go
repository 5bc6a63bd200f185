package config

import (
	"fmt"
	"os/user"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

// loadWithEnv loads a document together with environment variables.
func loadWithEnv(text string, variables ...string) (*Config, []Warning, error) {
	return Load(Options{Environ: append(variables, "PATRONI_CONFIGURATION="+text)})
}

func TestScopeWithSlashes(t *testing.T) {
	for scope, usable := range map[string]bool{
		"15/main": true, "/a/b/c/": true, "members": true, "config/main": true,
		"/": false, "15/members": false, "15/leader": false, "15/optime": false, "15/left/a": false, "15/../16": false,
	} {
		c := mustLoad(t, strings.Replace(minimal, "scope: s", "scope: "+scope, 1))
		if _, err := c.Validate(Checks{}); (err == nil) != usable {
			t.Errorf("%s: %v", scope, err)
		}
	}
}

func TestWithoutSuperuser(t *testing.T) {
	me, err := user.Current()
	if err != nil {
		t.Skip("this user has no name:", err)
	}
	const named = "    superuser: {username: postgres}\n"
	for _, c := range []struct{ section, variable, want string }{
		{"", "", me.Username},
		{"    superuser: {password: x}\n", "", me.Username},
		{"", "PGUSER=admin", "admin"},
		{named, "PGUSER=admin", "postgres"},
	} {
		cfg, _, err := loadWithEnv(strings.Replace(minimal, named, c.section, 1), c.variable)
		if err != nil {
			t.Fatal(err)
		}
		_, err = cfg.Validate(Checks{})
		if got := cfg.PostgreSQL.Authentication.Superuser.Username; got != c.want || err != nil {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}

func TestBooleansAsCommands(t *testing.T) {
	s, err := mustLoad(t, minimal).Dynamic([]byte(`{"postgresql": {"recovery_conf": {"restore_command": false},
		"parameters": {"archive_command": true, "archive_mode": true, "app.log_command": true}}}`))
	want := map[string]string{"archive_command": "true", "archive_mode": "on", "app.log_command": "on"}
	if pg := s.Postgres; err != nil || !cmp.Equal(pg.Parameters, want) ||
		pg.RecoveryConf["restore_command"] != "false" {
		t.Errorf("%v, %v, %v", pg.Parameters, pg.RecoveryConf, err)
	}
}

func TestNumbersInQuotes(t *testing.T) {
	const file = `
consul: {host: a, port: <8501>}
restapi: {request_queue_size: <9>}
log: {max_queue_size: <9>, file_num: <9>, file_size: <99>, mode: <0640>}
watchdog: {safety_margin: <-1>}
postgresql: {pg_ctl_timeout: <9>}
bootstrap:
  initdb: [wal-segsize: <64>]
  dcs:
    ttl: <50>
    loop_wait: <7>
    retry_timeout: <8>
    maximum_lag_on_failover: <9>
    maximum_lag_on_syncnode: <9>
    max_timelines_history: <9>
    master_start_timeout: <0>
    primary_stop_timeout: <9>
    primary_race_backoff: <9>
    synchronous_node_count: <2>
    member_slots_ttl: <9>
    failsafe_mode: <1>
    standby_cluster: {host: b, port: <5433>, recovery_min_apply_delay: <9>}
    postgresql: {parameters: {max_connections: <200>, wal_keep_segments: <9>, work_mem: <99>}}
`
	plain := mustLoad(t, strings.NewReplacer("<", "", ">", "").Replace(file))
	// A leading zero does not make the three timeouts octal.
	quoted := mustLoad(t, strings.NewReplacer("<50", "'050", "<8>", "'08'", "<", "'", ">", "'").Replace(file))
	want, _ := plain.Dynamic(plain.Bootstrap.DCS)
	got, err := quoted.Dynamic(quoted.Bootstrap.DCS)
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v; settings:\n%s", err, diff)
	}
	sources := cmp.Options{cmpopts.IgnoreFields(Config{}, "Path", "Bootstrap.DCS"), cmpopts.IgnoreUnexported(Config{})}
	if diff := cmp.Diff(plain, quoted, sources); diff != "" {
		t.Error(diff)
	}
}

func TestConsulVariables(t *testing.T) {
	for _, c := range []struct {
		section, variables, want string
		warnings                 int
	}{
		{"{}", "", "http://127.0.0.1:8500 ", 0},
		{"{dc: d}", "ADDR=b:1 TOKEN=u", "http://b:1 u", 0},
		{"{}", "ADDR=https://b:1/", "https://b:1 ", 0},
		{"{}", "ADDR=b SSL=true", "https://b:8500 ", 0},
		{"{host: a}", "ADDR=http://a:8500 SSL=true TOKEN=u", "http://a:8500 u", 0},
		{"{host: a, token: t}", "ADDR=b:1 TOKEN=u", "http://a:8500 t", 2},
		{"{url: 'http://a'}", "ADDR=unix:///run/consul", "http://a:8500 ", 1},
	} {
		variables := strings.Fields(strings.ReplaceAll(" "+c.variables, " ", " CONSUL_HTTP_"))
		cfg, warnings, err := loadWithEnv("consul: "+c.section, variables...)
		if err != nil {
			t.Errorf("%+v: %v", c, err)
			continue
		}
		if got := cfg.Consul.URL() + " " + string(cfg.Consul.Token); got != c.want || len(warnings) != c.warnings {
			t.Errorf("%+v: %s, %v", c, got, warnings)
		}
	}
	_, _, err := loadWithEnv("consul: {}", "CONSUL_HTTP_ADDR=unix:///run/consul")
	if !strings.Contains(fmt.Sprint(err), "CONSUL_HTTP_ADDR") {
		t.Errorf("a socket: %v", err)
	}
}

func TestEscapesOfJSON(t *testing.T) {
	long := strings.Repeat("k", 2000)
	for text, want := range map[string]string{
		"{\n\t\"a\": \"\\/bin \\ud83d\\udc18 \\\\/\"\n}": `{"a":"/bin 🐘 \\/"}`,
		"{\"a\"\n:\"\u0085\x7f\",\"" + long + "\":1}":    "{\"a\":\"\u0085\x7f\",\"" + long + "\":1}",
		`{"a": 1.0, "b": [2.50]}`:                        `{"a":1.0,"b":[2.5]}`,
		"{\"a\": \"Latin-1: \xe4\"}":                     "", // refused
		`{a: "\/x \\/", b: 's/\//x/', c: x2f\/}`:         `{"a":"/x \\/","b":"s/\\//x/","c":"x2f\\/"}`,
	} {
		if got, err := JSON("file", []byte(text)); string(got) != want {
			t.Errorf("%.40q: %.40q, %v", text, got, err)
		}
	}
}

func TestLimits(t *testing.T) {
	large := strings.Repeat("x", 1<<20)
	for want, text := range map[string]string{
		"limit of 4 MiB":       strings.Repeat("#"+large+"\n", 4) + minimal,
		"members read at most": "bootstrap: {dcs: {note: " + large + "}}",
		"limit of 512 KiB":     "tags: {note: " + large + "}",
		"too large":            "a: &a " + large + "\nb: [" + strings.Repeat("*a, ", 20) + "]",
	} {
		if _, _, err := load(t, text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}
