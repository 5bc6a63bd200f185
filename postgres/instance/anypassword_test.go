package instance

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/instance/internal/bootstrap"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// unusualPasswords are unusual passwords that PostgreSQL accepts.
var unusualPasswords = map[string]string{
	"only spaces":                     "   ",
	"spaces around":                   " a b ",
	"equals sign first":               "=a",
	"quote":                           "'a'b'",
	"double quote":                    `"a"`,
	"percent":                         "%41%",
	"dollar":                          "$HOME$$",
	"backslash":                       `\a\\b\`,
	"colon":                           "a:b:",
	"hash":                            "#a #b",
	"tab":                             "a\tb",
	"escape character":                "a\x1bb",
	"carriage return inside":          "a\rb",
	"1,000 characters":                strings.Repeat("0123456789", 100),
	"1,000 letters of three bytes":    strings.Repeat("가", 1000),
	"umlauts":                         "Äpfel",
	"decomposed umlauts":              "A\u0308pfel",
	"umlauts of another encoding":     "\xc4pfel²",
	"Korean":                          "비밀번호",
	"emoji":                           "a😀b",
	"superscript":                     "m²",
	"trade mark":                      "a™",
	"full width":                      "ａｂｃ",
	"ligature":                        "ﬁn",
	"soft hyphen":                     "a\u00adb",
	"only a soft hyphen":              "\u00ad",
	"no-break space":                  "a\u00a0b",
	"zero-width space":                "a\u200bb",
	"byte-order mark":                 "\ufeffab",
	"private use":                     "a\ue000²",
	"letter that Unicode 3.2 lacks":   "a\u0221²",
	"Hebrew":                          "\u05d0\u05d1",
	"Hebrew and Latin":                "\u05d0b\u00a0²",
	"Hebrew around a trade mark":      "\u05d0™\u05d0",
	"old accent":                      "a\u0340",
	"old accent in 64 bytes and more": strings.Repeat("a\u0340", 30),
}

// TestAnyPassword: what PostgreSQL takes for a password works wherever the agent uses one: for a
// new cluster, in SQL, for its own sessions, and for PostgreSQL's programs.
func TestAnyPassword(t *testing.T) {
	tier.NeedAll(t)
	odd := `²™ ｆ:\'"=%$` + "\u00a0"
	cfg := testConfig(t, needServer(t), "a")
	cfg.Superuser.Password, cfg.Replication.Password = odd, odd
	cfg.Settings.HBA = []string{
		"local all all trust", "host replication plain 127.0.0.1/32 password",
		"host all,replication all 127.0.0.1/32 md5",
	}
	a := newPrimary(t, cfg)
	for _, c := range []session.Role{a.roles.Superuser, a.roles.Replication} {
		driverLogsIn(t, a, c)
		libpqLogsIn(t, a, c)
	}
	// This encoding has few of these characters.
	a.sql("CREATE DATABASE korean TEMPLATE template0 ENCODING EUC_KR LC_COLLATE 'C' LC_CTYPE 'C'")
	for name, p := range unusualPasswords {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := testContext()
			defer cancel()
			conn, err := a.roles.OpenSession(
				ctx, a.roles.Superuser.Conninfo(a.localConn.SocketDir(), a.cfg.Port, "korean"), session.NoTimeout,
			)
			if err != nil {
				t.Fatal(err)
			}
			defer sqlresult.Close(conn)
			for user, encryption := range map[string]string{
				"replicator": "scram-sha-256",
				"plain":      "scram-sha-256",
				"old":        "md5",
			} {
				if err := conn.Exec(ctx, "SET password_encryption = '"+encryption+"'"); err != nil {
					t.Fatal(err)
				}
				c := session.Role{Username: user, Password: p}
				if err := bootstrap.MakeRole(ctx, conn, c, "LOGIN", "REPLICATION"); err != nil {
					t.Fatal(err)
				}
				driverLogsIn(t, a, c)
				if user == "replicator" {
					libpqLogsIn(t, a, c)
				}
			}
		})
	}
}

func driverLogsIn(t *testing.T, a *node, c session.Role) {
	t.Helper()
	ctx, cancel := testContext()
	defer cancel()
	conn, err := a.roles.OpenReplication(ctx, c.Conninfo("127.0.0.1", a.cfg.Port, ""))
	if err != nil {
		t.Errorf("%s, driver: %v", c.Username, err)
		return
	}
	sqlresult.Close(conn)
}

// libpqLogsIn runs a program with a password file, as pg_basebackup, pg_rewind and the standby
// itself get it.
func libpqLogsIn(t *testing.T, a *node, c session.Role) {
	t.Helper()
	i := assemble(a.cfg, a.data.Major())
	i.roles.Replication, i.roles.PgPass = c, filepath.Join(t.TempDir(), "pgpass")
	if err := i.roles.WritePassFile("127.0.0.1", a.cfg.Port); err != nil {
		t.Fatal(err)
	}
	to := i.roles.ToolConninfo(c, a.upstream(), "")
	to["replication"] = "true"
	cmd := exec.CommandContext(t.Context(), filepath.Join(a.cfg.BinDir, "psql"), "-Xwc", "IDENTIFY_SYSTEM", to.Format())
	cmd.Env = append(os.Environ(), "PGPASSFILE="+i.roles.PgPass)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%s, libpq: %v: %s", c.Username, err, out)
	}
}
