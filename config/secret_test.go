package config

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A trailing line end, which editors and mounted files add, is removed with a warning. A line end
// inside a password is refused. No message shows the password.
func TestPasswordsWithLineEnds(t *testing.T) {
	const (
		dropped = "password: ends in a line break, which is removed"
		refused = "password: must be one line, but contains a line break or a zero byte"
		inEnv   = "environment: PATRONI_SUPERUSER_PASSWORD: "
	)
	for _, c := range []struct{ name, yaml, environ, password, messages string }{
		{"plain", "hush hush", "", "hush hush", ""},
		{"spaces around", "'  hush '", "", "  hush ", ""},
		{"block", "|\n        hush", "", "hush", dropped},
		{"folded block", ">\n        hush\n        hush", "", "hush hush", dropped},
		{"block without its line end", "|-\n        hush", "", "hush", ""},
		{"line end of Windows", `"hush\r\n"`, "", "hush", dropped},
		{"carriage return at the end", `"hush\r"`, "", "hush", dropped},
		{"carriage return inside", `"hush\rhush"`, "", "hush\rhush", ""},
		{"two lines", "|\n        hush\n        hush", "", "", refused},
		{"two line ends", `"hush\n\n"`, "", "", refused},
		{"zero byte", `"hush\0"`, "", "", refused},
		{"variable", "x", "hush\n", "hush", inEnv + "ends in a line break, which is removed"},
		{"variable with two lines", "x", "hush\nhush\n", "", inEnv + "must be one line"},
		{"variable of spaces", "x", "  ", "  ", ""},
		{"empty variable", "hush", "", "hush", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			name := filepath.Join(t.TempDir(), "p.yml")
			text := strings.Replace(minimal, "superuser: {username: postgres}",
				"superuser:\n      username: postgres\n      password: "+c.yaml, 1)
			if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			got, warnings, err := Load(Options{
				Path:    name,
				Environ: []string{"PATRONI_SUPERUSER_PASSWORD=" + c.environ},
			})
			messages := strings.Join(warningTexts(warnings), "\n")
			if err != nil {
				messages += err.Error()
			} else if p := string(got.PostgreSQL.Authentication.Superuser.Password); p != c.password {
				t.Errorf("read as %q, want %q", p, c.password)
			}
			isAsExpected := (c.messages == "") == (messages == "") && strings.Contains(messages, c.messages)
			if (c.password == "") != (err != nil) || !isAsExpected || strings.Contains(messages, "hush") {
				t.Errorf("got %q, want %q", messages, c.messages)
			}
		})
	}
}

func TestSecretsDoNotPrint(t *testing.T) {
	raw, err := json.Marshal(map[string]any{"p": Secret("hunter2")})
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(`{"p":"***"}`, string(raw)); d != "" {
		t.Error(d)
	}
}
