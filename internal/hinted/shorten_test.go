package hinted

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func TestShortenKeepsTheRemedy(t *testing.T) {
	const most = 60
	long := "pg_basebackup failed: " + strings.Repeat("größer ", 40)
	for _, remedy := range []string{"; run: tanistctl x", " (hint: add a line for replication to pg_hba.conf)"} {
		got := Shorten(long+remedy, most)
		if !strings.HasPrefix(got, "pg_basebackup failed") || !strings.HasSuffix(got, remedy) ||
			len(got) > 3*most || !utf8.ValidString(got) {
			t.Errorf("with the remedy %q: %q", remedy, got)
		}
	}
	if short := strings.Repeat("ö", most); Shorten(short, most) != short {
		t.Error("a message that fits was changed")
	}
}
