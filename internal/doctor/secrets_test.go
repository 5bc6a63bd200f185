package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/internal/tls/authority"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// authorityOf derives an authority from short names: "2 1" has the secret 2 and the previous one 1.
func authorityOf(t *testing.T, secrets string) *authority.Authority {
	t.Helper()
	const padding = "MRZXK4TFMFWGY6LSMFXGI33NGE"
	secret, previous, hasPrevious := strings.Cut(secrets, " ")
	if hasPrevious {
		previous += padding
	}
	ca, err := authority.New(secret+padding, previous)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// serveWith returns the URL of a server with a member's certificate.
func serveWith(t *testing.T, ca *authority.Authority) string {
	t.Helper()
	pair, issueErr := ca.Member("b", []string{"127.0.0.1"})
	cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err = errors.Join(issueErr, err); err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.URL
}

//evidence:wrong-setting
func TestSecretsOfTwoMembers(t *testing.T) {
	for _, c := range []struct{ a, b, want string }{
		{"1", "1", ""},
		{"2", "2 1", ""},
		{"2 1", "1", "warning: b does not run with the new tls.secret"},
		{"1", "2 1", "warning: a does not run with the new tls.secret"},
		{"2 1", "3 1", "warning: a and b have different values"},
		{"2 1", "1 2", "warning: a and b have different values"},
		{"2", "1", "critical: a and b have different values"},
	} {
		ca := authorityOf(t, c.b)
		trust, err := ProbeTrust(t.Context(), serveWith(t, ca), tls.Certificate{})
		if err != nil || trust != ca.Trust() {
			t.Fatalf("%+v: %+v, %v", c, trust, err)
		}
		a, b := Truster{"a", authorityOf(t, c.a).Trust()}, Truster{"b", trust}
		if isOld := len(b.OldSecret()) > 0; isOld != strings.Contains(c.b, " ") {
			t.Errorf("%+v: %v", c, b.OldSecret())
		}
		got := ""
		for _, f := range findingsOf([]Check{
			{Name: Secrets, Findings: a.Compare(b)}, {Name: Secrets, Findings: b.Compare(a)},
		}) {
			got += fmt.Sprintf("%s: %s\n", f.Severity, f.Message)
		}
		if !strings.HasPrefix(got, c.want) || strings.Count(got, "\n") != min(len(c.want), 1) {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

//evidence:wrong-setting
func TestClusterOfAnotherSecretIsUnknown(t *testing.T) {
	url := serveWith(t, authorityOf(t, "1"))
	c := dcs.Cluster{Leader: &dcs.Leader{Name: "a"}, Members: []dcs.Member{running("a"), running("b")}}
	c.Members[0].Data.APIURL, c.Members[1].Data.APIURL = url, url
	client, err := restclient.New(restclient.Options{CACert: string(authorityOf(t, "2").Trusted())})
	if err != nil {
		t.Fatal(err)
	}
	get := func(ctx context.Context, to dcs.Member, target string) (int, []byte, error) {
		answer, err := client.Do(ctx, http.MethodGet, to.Data.APIURL, target, nil)
		return answer.Code, answer.Body, err
	}
	d := Examine(t.Context(), client, get, c, nil)
	saysSo := slices.ContainsFunc(d.Checks, func(c Check) bool { return c.Name == Credentials })
	if d.Status != StatusUnknown || !saysSo {
		t.Errorf("%+v", d)
	}
	if got := describe(x509.UnknownAuthorityError{}); strings.Contains(got, "tls.secret") {
		t.Errorf("another authority is described as %q", got)
	}
}

func TestSecretsOfAnOlderMemberAreUnknown(t *testing.T) {
	r := Reply{Member: running("a")}
	if got := missingSecretsCheck(r, nil); got != nil {
		t.Errorf("without a secret: %+v", got)
	}
	r.Certificates = []Certificate{{Subject: "CN=" + authorityOf(t, "1").Trust().Current}}
	if got := missingSecretsCheck(r, nil); len(got) != 1 || got[0].Outcome != Unknown {
		t.Errorf("with a secret: %+v", got)
	}
}

// adminServer has the role admin with this password.
type adminServer struct {
	inspection.Server
	password string
}

func (s adminServer) HasPassword(_ context.Context, role string, passwords []string) (bool, error) {
	return role == "admin" && slices.Contains(passwords, s.password), nil
}

func TestSampleAdmin(t *testing.T) {
	for password, want := range map[string]Outcome{"admin": Failed, "admin%": Failed, "other": Passed} {
		m, node, _ := newMember()
		m.Server, node.status.Observed.SQL = adminServer{password: password}, &postgres.SQLFacts{}
		got := m.checkSecrets(t.Context(), node.Status())
		if got.Outcome != want || want == Failed && got.Findings[0].Kind != finding.SamplePassword {
			t.Errorf("%s: %+v", password, got)
		}
	}
}

func TestClientSettingsAreCompared(t *testing.T) {
	names := func(all ...string) *ClientFacts { return &ClientFacts{ExtraNames: all} }
	monitor := &ClientFacts{HasMonitor: true}
	for _, c := range []struct {
		a, b *ClientFacts // nil: release 0.4.0
		want string
	}{
		{names(), names(), ""},
		{names(), nil, ""},
		{monitor, monitor, ""},
		{names("db", "vip"), names("db", "vip"), ""},
		{monitor, names(), "warning: b lacks restapi.monitor, which a has;"},
		{monitor, nil, "b is unknown;"},
		{names("db"), names("db", "vip"), "warning: a lacks these tls.extra_names of other members: vip;"},
		{names("x"), names("y"), "info: a lacks these tls.extra_names of other members: y;" +
			"info: b lacks these tls.extra_names of other members: x;"},
	} {
		replies := []Reply{{Member: running("a")}, {Member: running("b")}}
		for i, facts := range []*ClientFacts{c.a, c.b} {
			if r := &replies[i]; facts != nil {
				r.Clients, r.Checks = facts, []Check{{Name: Secrets, Member: r.Member.Name, Outcome: Passed}}
			}
		}
		d, got := diagnose(dcs.Cluster{}, replies, nil, nil), ""
		for _, f := range d.Findings {
			if f.Kind == finding.SecretDiffers {
				got += fmt.Sprintf("%s: %s;", f.Severity, f.Message)
			}
		}
		for _, check := range d.Checks {
			if check.Name == Secrets && check.Outcome == Unknown {
				got += check.Member + " is unknown;"
			}
		}
		if got != c.want {
			t.Errorf("%+v and %+v: %q", c.a, c.b, got)
		}
	}
}

func TestMemberWithAnotherSecretIsNotGone(t *testing.T) {
	gone := []finding.Finding{finding.New(finding.MemberGone, "b", "b is gone: its agent has shut down cleanly")}
	got := merge([]finding.Finding{CannotRejoin("b")}, gone, nil)
	if len(got) != 1 || got[0].Kind == gone[0].Kind {
		t.Errorf("with a running agent: %v", got)
	}
	if got := merge([]finding.Finding{LacksSecret("b", "tls.secret")}, gone, nil); len(got) != 2 {
		t.Errorf("with a stopped agent: %v", got)
	}
}

func TestStoreWithAnotherSecretIsNoFinding(t *testing.T) {
	// As gRPC reports it: only the text of the cause is left.
	untrusted := fmt.Errorf("%w: authentication handshake failed: %s", dcs.ErrUnavailable, x509.UnknownAuthorityError{})
	d := WithoutStore(untrusted)
	if d.Status != StatusUnknown || len(d.Findings) > 0 || d.Checks[len(d.Checks)-1].Name != Credentials {
		t.Errorf("with another secret: %+v", d)
	}
	if d := WithoutStore(dcs.ErrUnavailable); d.Status != StatusCritical || len(d.Findings) != 1 {
		t.Errorf("without an answer: %+v", d)
	}
}
