package session

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/pg/hba"
)

func TestMatchingHBARule(t *testing.T) {
	const file = `# TYPE DATABASE USER ADDRESS METHOD
local   replication  all                 peer
hostssl all  all  127.0.0.1/32  scram-sha-256   # a comment
host    all  "postgres",admin  127.0.0.0  255.0.0.0  md5
host    app  all  ::1/128  reject
local   postgres  postgres  peer map=x
host    ldap  all  127.0.0.1  255.255.255.255  ldap ldapserver=x ldapbindpasswd=secret
host    radius  all  127.0.0.1/32  radius radiussecrets=secret
local   other, \
  continued  all  reject
`
	rules, err := hba.Parse(file, "hba", 15)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name string
		l    login
		want int
	}{
		{"socket", login{"postgres", "postgres", "/tmp", false}, 6},
		{"socket, other database", login{"postgres", "app", "/tmp", false}, 0},
		{"encrypted", login{"postgres", "postgres", "localhost", true}, 3},
		{"address and mask", login{"admin", "postgres", "127.0.0.1", false}, 4},
		{"nobody's line", login{"other", "postgres", "127.0.0.1", false}, 0},
		{"continued line", login{"other", "continued", "/tmp", false}, 9},
		{"IPv6", login{"postgres", "app", "::1", false}, 5},
		{"from elsewhere", login{"postgres", "postgres", "192.0.2.1", true}, 0},
	} {
		got := tt.l.matchingRule(rules)
		prefix := fmt.Sprintf("hba, line %d:", tt.want)
		if (got == "") != (tt.want == 0) || got != "" && !strings.HasPrefix(got, prefix) {
			t.Errorf("%s: %q, want line %d", tt.name, got, tt.want)
		}
	}
	for database, want := range map[string]string{
		"ldap": "host ldap all 127.0.0.1 255.255.255.255 ldap", "radius": "host radius all 127.0.0.1/32 radius",
	} {
		if got := (login{"app", database, "127.0.0.1", false}).matchingRule(rules); !strings.HasSuffix(got, want) {
			t.Errorf("%s: %q, want %q, without options", database, got, want)
		}
	}
}
