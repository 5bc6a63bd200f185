package patroni

import (
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/wire"
)

const (
	weakSecret   = "secret: '${TANIST_CLUSTER_TLS_SECRET}'"
	randomSecret = "secret: MRZXK4TFMFWGY6LSMFXGI33NGE"
)

// withTLS loads a configuration with these keys in the section tls.
func withTLS(t *testing.T, dataDir, keys string) *config.Config {
	t.Helper()
	cfg, _, err := config.Load(config.Options{Environ: []string{
		"PATRONI_CONFIGURATION={name: n, postgresql: {data_dir: " + dataDir + "}, tls: {" + keys + "}}",
	}})
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

//evidence:wrong-setting
func TestWeakSecretIsRefusedOnlyIfItIsNew(t *testing.T) {
	const noData = "-"
	for _, c := range []struct {
		before, now string
		isRefused   bool
	}{
		{"", weakSecret + ", allow_plain: true", true},
		{randomSecret, weakSecret + ", previous_" + randomSecret, true},
		{weakSecret, weakSecret, false},
		{weakSecret, weakSecret + ", allow_plain: true, previous_" + randomSecret, false},
		{weakSecret, randomSecret + ", previous_" + weakSecret, false},
		{noData, weakSecret + ", allow_plain: true, previous_" + randomSecret, false}, // a new member
	} {
		dir := t.TempDir() + "/data"
		now := withTLS(t, dir, c.now)
		if c.before != noData {
			before := withTLS(t, dir, c.before)
			for _, err := range []error{
				os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, config.CacheFile), []byte("{}"), 0o600),
				wire.IssueFiles(before),
			} {
				if err != nil {
					t.Fatal(err)
				}
			}
			if err := checkTLSChange(before.TLS, now.TLS); (err != nil) != c.isRefused {
				t.Errorf("reexec, %+v: %v", c, err)
			}
		}
		if err := wire.CheckNewSecret(now); (err != nil) != c.isRefused {
			t.Errorf("start, %+v: %v", c, err)
		}
		if err := newClusterRefusal(now, nil); (err != nil) != (c.before == noData) {
			t.Errorf("bootstrap, %+v: %v", c, err)
		}
	}
}

func TestSlipInASecretRefusesOnlyANewCluster(t *testing.T) {
	const marked = "\ufeffMRZXK4TFMFWGY6LSMFXGI33NGE"
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte(marked+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		keys, variable, refusal string
		kind                    finding.Kind
	}{
		{"tls: {secret: /etc/patroni/secrets/tls}", "", "path of a file", ""},
		{"tls: {secret_file: FILE}", "", "byte-order mark", finding.SecretFileUnclean},
		{"restapi: {authentication: {username: u, password_file: FILE}}", "", "byte-order", finding.SecretFileUnclean},
		{"tls: {secretfile: FILE}", "", "is not set", finding.ConfigIgnored},
		{"tls: {key: FILE}", "", "is not set", finding.ConfigIgnored},
		{"tsl: {secret_file: FILE}", "", "is not set", finding.ConfigIgnored},
		{"tls: , secret_file: FILE", "", "is not set", finding.ConfigIgnored},
		{"restapi: {tls: {secret_file: FILE}}", "", "is not set", finding.ConfigIgnored},
		{"", "PATRONI_TLS_SECRET_PATH=/secret", "is not set", finding.ConfigIgnored},
		{"", "PATRONI_TLS_SERCET_FILE=/secret", "is not set", finding.ConfigIgnored},
		{"", "PATRONI_TLS_SERVICE_HOST=192.0.2.1", "", finding.ConfigIgnored}, // of a Service in Kubernetes
		{"tls: {" + randomSecret + ", extranames: db}", "", "", finding.ConfigIgnored},
	} {
		dir := t.TempDir()
		text := "{name: n, postgresql: {data_dir: " + dir + "}, " + strings.ReplaceAll(c.keys, "FILE", file) + "}"
		if err := os.WriteFile(dir+"/n.yml", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg, warnings, err := config.Load(config.Options{Path: dir + "/n.yml", Environ: []string{c.variable}})
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		err = newClusterRefusal(cfg, warnings)
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("a new cluster, %+v: %v", c, err)
		}
		cfg.EmbedEtcd = &config.EmbedEtcd{DataDir: dir}
		if err := wire.CheckNewEtcdMember(cfg, warnings); (err != nil) != (c.refusal == "is not set") {
			t.Errorf("a new etcd member, %+v: %v", c, err)
		}
		err = os.WriteFile(filepath.Join(dir, config.CacheFile), []byte("{}"), 0o600)
		err = errors.Join(err, wire.CheckNewSecret(cfg), wire.CheckNewEtcdMember(cfg, warnings),
			newClusterRefusal(cfg, warnings))
		found := fileFindings(cfg, warnings)
		if err != nil || c.kind != "" && (len(found) != 1 || found[0].Kind != c.kind) {
			t.Errorf("an existing cluster, %+v: %v, %v", c, err, found)
		}
	}
}

//evidence:wrong-setting
func TestDoctorNamesWhatIsLeft(t *testing.T) {
	a := newAgent(t, t.TempDir()+"/data", "tls: {"+randomSecret+", previous_"+weakSecret+", allow_plain: true}")
	check := func(want ...finding.Kind) {
		t.Helper()
		all, err := a.checkSecrets(t.Context())
		var got []finding.Kind
		for _, f := range all {
			if got = append(got, f.Kind); strings.Contains(f.Message, "TANIST_CLUSTER") {
				t.Errorf("%s quotes the secret", f.Kind)
			}
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%v, %v; want %v", all, err, want)
		}
	}
	check(finding.SecretWeak, finding.PlainAllowed, finding.OldSecretTrusted)

	text, err := os.ReadFile(a.live.from.Path)
	if err != nil {
		t.Fatal(err)
	}
	changed := strings.NewReplacer("password: x", "password: new", ", allow_plain: true", "").Replace(string(text))
	if err := os.WriteFile(a.live.from.Path, []byte(changed), 0o600); err != nil {
		t.Fatal(err)
	}
	check(finding.SecretWeak, finding.PlainAllowed, finding.SecretNotApplied, finding.SecretNotApplied,
		finding.OldSecretTrusted)
}

func TestUndoneChangeIsNoLongerPending(t *testing.T) {
	a := newAgent(t, t.TempDir()+"/data", "tls: {"+randomSecret+"}")
	text, err := os.ReadFile(a.live.from.Path)
	if err != nil {
		t.Fatal(err)
	}
	changed := strings.Replace(string(text), randomSecret, randomSecret+", allow_plain: true", 1)
	a.setPending([]string{"tls"})
	for _, step := range []struct {
		file string
		want int
	}{{changed, 1}, {"{ invalid", 1}, {string(text), 0}} {
		if err := os.WriteFile(a.live.from.Path, []byte(step.file), 0o600); err != nil {
			t.Fatal(err)
		}
		if a.dropUndone(); len(a.pending) != step.want {
			t.Errorf("%v is pending with the file %s", a.pending, step.file)
		}
	}
}

func TestSkippedStepOfARestartedMemberIsNamed(t *testing.T) {
	a := newAgent(t, t.TempDir()+"/data", "tls: {"+randomSecret+"}")
	p, err := a.newProber()
	if err != nil {
		t.Fatal(err)
	}
	serve := func(name, keys string) ha.Absent {
		cfg := withTLS(t, t.TempDir()+"/data", keys)
		issueErr := wire.IssueFiles(cfg)
		cert, err := tls.LoadX509KeyPair(cfg.TLS.MemberFile, cfg.TLS.MemberFile)
		if err = errors.Join(issueErr, err); err != nil {
			t.Fatal(err)
		}
		s := httptest.NewUnstartedServer(http.NotFoundHandler())
		s.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
		s.StartTLS()
		t.Cleanup(s.Close)
		return ha.Absent{Name: name, Last: dcs.MemberData{APIURL: s.URL}}
	}
	absent := []ha.Absent{
		serve("same", randomSecret), serve("rotating", randomSecret+"2, previous_"+randomSecret),
		serve("other", randomSecret+"2"), {Name: "stopped"},
	}
	if got := p.findRejected(t.Context(), absent); !slices.Equal(got, []string{"other"}) {
		t.Errorf("rejected: %v", got)
	}

	leader := &dcs.Member{Name: "l", Data: dcs.MemberData{APIURL: "http://127.0.0.1:1/patroni"}}
	for allowPlain, want := range map[bool]int{false: 1, true: 0} {
		section := a.cfg.TLS
		section.AllowPlain = allowPlain
		if got, err := p.judgeLeader(t.Context(), section, leader); err != nil || len(got) != want {
			t.Errorf("allow_plain %t: %v, %v", allowPlain, got, err)
		}
	}
}
