package check

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// validLog is a switchover from n1 to n2, in which one commit was acknowledged late.
const validLog = `# round 1
ack 10 1 n1 1 100 200
ack 10 2 n1 1 300 400
ack 30 1 n1 1 350 900
ack 11 7 n2 2 600 700
rows n2
have 10 1-2
have 11 7-7
have 30 1-1 5-9
end
ack 11 8 n2 2 1000 1100
rows n2
have 10 1-2
have 11 7-8
have 30 1-9
end
`

func TestDetectsEachViolation(t *testing.T) {
	for name, tc := range map[string]struct {
		from, to string
		code     int
		says     string
	}{
		"as it was": {"", "", 0, "5 rows acknowledged"},
		"a row is gone": {
			"have 10 1-2\nhave 11 7-7", "have 10 1-1\nhave 11 7-7",
			1, "LOST: line 3: writer 10, row 2, acknowledged by n1",
		},
		"a row is gone later":         {"have 10 1-2\nhave 11 7-8", "have 10 2-2\nhave 11 7-8", 1, "LOST: line 2"},
		"a client's rows are gone":    {"have 11 7-8\n", "", 1, "2 lost"},
		"an answer too many":          {"ack 30 1 n1", "ack 30 2 n1", 1, "LOST: line 4"},
		"asked after the next leader": {"ack 30 1 n1 1 350 900", "ack 30 1 n1 1 701 900", 1, "TWO SERVERS: line 4"},
		"two on one timeline":         {"ack 30 1 n1 1", "ack 30 1 n3 1", 1, "TWO SERVERS: line 4"},
		"asynchronous": {
			"rows n2\nhave 10 1-2\n", "asynchronous\nrows n2\nhave 10 1-1\n", 0, "1 more lost that were asynchronous",
		},
		"synchronous since":           {"ack 11 8", "asynchronous\nack 11 9", 1, "LOST"},
		"interrupted":                 {"have 30 1-9\nend\n", "", 0, "1 came after the last look"},
		"nothing was read":            {validLog[strings.Index(validLog, "rows n2"):], "", 2, "nothing can be checked"},
		"cut in the middle of a line": {"ack 30 1 n1 1 350 900", "ack 30 1 n1", 2, "line 4"},
		"something else":              {"rows n2", "select", 2, `"select" does not belong here`},
	} {
		t.Run(name, func(t *testing.T) {
			text := strings.Replace(validLog, tc.from, tc.to, 1)
			if tc.from != "" && text == validLog {
				t.Fatal("the log was not changed")
			}
			file := filepath.Join(t.TempDir(), "acks.log")
			if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
			var out bytes.Buffer
			code := Run([]string{file}, &out, &out)
			if code != tc.code || !strings.Contains(out.String(), tc.says) {
				t.Errorf("exit code %d, want %d and %q:\n%s", code, tc.code, tc.says, &out)
			}
		})
	}
}
