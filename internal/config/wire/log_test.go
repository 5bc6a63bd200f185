package wire

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/config"
)

// As in Patroni, a list in log.format chooses the fields of a line, and can give them other keys.
func TestLogFields(t *testing.T) {
	file := filepath.Join(t.TempDir(), "p.yml")
	text := "log:\n  type: json\n  format: [message, {levelname: severity}]\n  static_fields: {app: pg}\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, _, err := config.Load(config.Options{Path: file})
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	log, _, end, err := Logger(cfg.Log, &out)
	if err != nil {
		t.Fatal(err)
	}
	log.Error("x", slog.Int("a", 1))
	end() // a call waits only briefly for its line
	if want := `{"app":"pg","message":"x","severity":"ERROR","a":1}` + "\n"; out.String() != want {
		t.Errorf("%s, want %s", &out, want)
	}
}
