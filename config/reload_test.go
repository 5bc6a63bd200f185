package config

import (
	"os"
	"reflect"
	"testing"
)

// A change of any field of the local sections is either applied by a reload (those in live), or
// reported as needing a restart.
func TestNoChangeIsSilent(t *testing.T) {
	live := map[string]bool{
		"Log.Level":                       true,
		"RestAPI.Username":                true,
		"RestAPI.Password":                true,
		"RestAPI.MonitorUsername":         true,
		"RestAPI.MonitorPassword":         true,
		"RestAPI.CertFile":                true, // another file; removing it changes the URL
		"RestAPI.KeyFile":                 true,
		"RestAPI.CAFile":                  true,
		"RestAPI.Ciphers":                 true,
		"RestAPI.Allowlist":               true,
		"Watchdog.Mode":                   true,
		"RestAPI.VerifyClient":            true,
		"RestAPI.KeyFilePassword":         true,
		"RestAPI.AllowlistIncludeMembers": true,
		"RestAPI.ServerTokens":            true,
		"RestAPI.HTTPExtraHeaders":        true,
		"RestAPI.HTTPSExtraHeaders":       true,
		"Watchdog.SafetyMargin":           true,
		// These have no effect, which is reported when the file is read.
		"Log.TracebackLevel":       true,
		"Log.MaxQueueSize":         true,
		"Log.Loggers":              true,
		"Log.Deduplicate":          true,
		"RestAPI.RequestQueueSize": true,
	}
	for _, section := range []string{"Log", "RestAPI", "Watchdog", "PostgreSQL"} {
		kind := reflect.ValueOf(Config{}).FieldByName(section).Type()
		for i := range kind.NumField() {
			old := &Config{RestAPI: RestAPI{CertFile: "a"}}
			next := &Config{RestAPI: RestAPI{CertFile: "a"}}
			changeValue(reflect.ValueOf(next).Elem().FieldByName(section).Field(i))
			name := section + "." + kind.Field(i).Name
			if named := len(old.RestartNeeded(next)) > 0; named == live[name] {
				t.Errorf("%s: named as pending: %t, taken up: %t", name, named, live[name])
			}
		}
	}
}

// The manual tells users to set initial_cluster_state in a running cluster.
func TestInitialClusterStateNeedsNoRestart(t *testing.T) {
	old := &Config{EmbedEtcd: &EmbedEtcd{}}
	if got := old.RestartNeeded(&Config{EmbedEtcd: &EmbedEtcd{InitialClusterState: "existing"}}); got != nil {
		t.Errorf("initial_cluster_state needs a restart: %q", got)
	}
	if old.RestartNeeded(&Config{EmbedEtcd: &EmbedEtcd{DataDir: "/other"}}) == nil {
		t.Error("another data_dir needs no restart")
	}
}

// The manual tells users to take a removed member out of the other members' files.
func TestInitialClusterNeedsRestartOnlyBeforeJoining(t *testing.T) {
	dir := t.TempDir()
	old := &Config{EmbedEtcd: &EmbedEtcd{DataDir: dir}}
	next := &Config{EmbedEtcd: &EmbedEtcd{DataDir: dir, InitialCluster: []EtcdMember{{Name: "node1"}}}}
	if old.RestartNeeded(next) == nil {
		t.Error("an empty member needs no restart")
	}
	if err := os.MkdirAll(dir+"/member/wal", 0o700); err != nil {
		t.Fatal(err)
	}
	if got := old.RestartNeeded(next); got != nil {
		t.Errorf("a member that has joined needs a restart: %q", got)
	}
}

// changeValue gives v, or something in it, another value.
func changeValue(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("changed")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int64:
		v.SetInt(7)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		changeValue(v.Index(0))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	case reflect.Struct:
		changeValue(v.Field(0))
	}
}
