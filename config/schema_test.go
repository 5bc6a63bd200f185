package config

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/tanist-ha/tanist/internal/testing/manual"
	"go.yaml.in/yaml/v3"
)

const schemaFile = "schema.json"

func TestSchemaIsCurrent(t *testing.T) {
	text, err := json.MarshalIndent(buildSchema(t), "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	// Lists of words fit on one line.
	want := regexp.MustCompile(`\[(\s+"[\w-]+",?)+\s+]`).ReplaceAllFunc(append(text, '\n'), func(list []byte) []byte {
		return bytes.ReplaceAll(bytes.Join(bytes.Fields(list), nil), []byte(","), []byte(", "))
	})
	if *updateKeysPage {
		if err := os.WriteFile(schemaFile, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(schemaFile)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), string(got)); diff != "" {
		t.Errorf("%s is stale, run go test ./config -run TestSchemaIsCurrent -update (-want +got):\n%s",
			schemaFile, diff)
	}
}

// schemaCheck returns a function that validates YAML as an editor does, which reads YAML 1.2.
func schemaCheck(t *testing.T) func(text []byte) error {
	t.Helper()
	schema, err := jsonschema.NewCompiler().Compile(schemaFile)
	if err != nil {
		t.Fatal(err)
	}
	return func(text []byte) error {
		var value any
		if err := yaml.Unmarshal(text, &value); err != nil {
			t.Fatal(err)
		}
		return schema.Validate(value)
	}
}

func TestSchemaAcceptsTheSamples(t *testing.T) {
	check := schemaCheck(t)
	block := regexp.MustCompile("(?s)```(?:ya?ml\n(.*?)|\n((?:bootstrap|postgresql):\n.*?))```")
	seen := 0
	for _, pattern := range append(manual.Pages(t, ".."), "testdata/*.yml", "../packaging/*.yml") {
		files, _ := filepath.Glob(pattern) // the patterns are well formed
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			samples := [][]byte{text}
			if filepath.Ext(file) == ".md" {
				samples = nil
				for _, m := range block.FindAllSubmatch(text, -1) {
					if !bytes.HasPrefix(m[1], []byte("# example: pgbouncer\n")) { // not an agent's file
						samples = append(samples, append(bytes.Clone(m[1]), m[2]...))
					}
				}
			}
			for _, sample := range samples {
				seen++
				if bytes.Contains(sample, []byte("\ntanist:")) { // a dynamic configuration, for edit-config
					nested := bytes.ReplaceAll(sample, []byte("\n"), []byte("\n    "))
					sample = append([]byte("bootstrap:\n  dcs:\n    "), nested...)
				}
				if err := check(sample); err != nil {
					t.Errorf("%s: %v", file, err)
				}
			}
		}
	}
	if seen < 7 {
		t.Errorf("found only %d samples", seen)
	}
}

// The schema and the validation must give the same verdict.
func TestSchemaRejectsMistakes(t *testing.T) {
	check := schemaCheck(t)
	for text, valid := range map[string]bool{
		"scpoe: a":                                                  false,
		"ttl: 30":                                                   false,
		"restapi: {lisen: 'a:1'}":                                   false,
		"restapi: {listen: 8008}":                                   false,
		"restapi: {authentication: {user: a}}":                      false,
		"restapi: {verify_client: requird}":                         false,
		"restapi: {verify_client: Optional}":                        true,
		"postgresql: {use_pg_rewnd: true}":                          false,
		"postgresql: {use_pg_rewind: ture}":                         false,
		"postgresql: {use_pg_rewind: 'On'}":                         true,
		"postgresql: {authentcation: {superuser: {}}}":              false,
		"postgresql: {authentication: {superuser: {pasword: a}}}":   false,
		"postgresql: {authentication: {rewind: {sslmode: verify}}}": false,
		"postgresql: {pg_hba: local all all peer}":                  false,
		"postgresql: {pg_hba: [{host: all}]}":                       false,
		"postgresql: {callbacks: {on_strat: a}}":                    false,
		"postgresql: {walg: {command: a, own: b}}":                  true,
		"postgresql: {parameters: {pg_stat_statements.max: 1}}":     true,
		"bootstrap: {dcs: {tll: 30}}":                               false,
		"bootstrap: {dcs: {ttl: thirty}}":                           false,
		"bootstrap: {dcs: {synchronous_mode: qourum}}":              false,
		"bootstrap: {dcs: {synchronous_mode: quorum}}":              true,
		"bootstrap: {dcs: {tanist: {minimum_ttl: 2}}}":              false,
		"bootstrap: {dcs: {tanist: {slots_budget: 20GB}}}":          true,
		"bootstrap: {dcs: {slots: {a: {typ: physical}}}}":           false,
		"bootstrap: {dcs: {slots: {a: null, b: {type: physical}}}}": true,
		"bootstrap: {dcs: {postgresql: {data_dir: /a}}}":            false,
		"etcd3: {hosts: a, port: 70000}":                            false,
		"etcd3: {hosts: [a, b], protocol: https}":                   true,
		"watchdog: {mode: off}":                                     true,
		"log: {level: debug, mode: 0640}":                           true,
		"tags: {nofailover: true, region: seoul}":                   true,
		"kubernetes: {labels: {a: b}, ports: [{port: 1}]}":          true,
		"raft: {data_dir: a}":                                       false,
	} {
		if err := check([]byte(text)); (err == nil) != valid {
			t.Errorf("%s: the schema says %v", text, err)
		}
		cfg, warnings, err := Load(Options{Environ: []string{"PATRONI_CONFIGURATION=" + text}})
		settings, _ := cfg.Dynamic(nil) // Load has returned its error too
		if (err == nil && len(warnings)+len(settings.Notices) == 0) != valid {
			t.Errorf("%s: the validation says %v, %v, %v", text, err, warnings, settings.Notices)
		}
	}
}
