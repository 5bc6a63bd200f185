package config

import (
	"strings"
	"testing"
)

// The texts were encoded by editors: each is "scope: s", and one line in the language of its users.
func TestOtherEncodingsAreNamed(t *testing.T) {
	for name, line := range map[string]string{
		"Latin-1":      "# Haupt-Datenbank in K\xf6ln",
		"Windows-1252": "# \x93B\xfcro\x94 \x96 Z\xfcrich",
		"Shift-JIS":    "# \x83f\x81[\x83^\x83x\x81[\x83X",
		"EUC-JP":       "# \xa5\xc7\xa1\xbc\xa5\xbf\xa5\xd9\xa1\xbc\xa5\xb9",
		"EUC-KR":       "# \xc1\xd6 \xbc\xad\xb9\xf6 \xbc\xb3\xc1\xa4",
		"GBK":          "# \xd6\xf7\xca\xfd\xbe\xdd\xbf\xe2\xc5\xe4\xd6\xc3",
		"Windows-1251": "# \xce\xf1\xed\xee\xe2\xed\xee\xe9 \xf1\xe5\xf0\xe2\xe5\xf0",
	} {
		_, _, err := load(t, "scope: s\n"+line+"\n")
		if err == nil || !strings.HasPrefix(err.Error(), "p.yml:2: not UTF-8: it looks like "+name) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, _, err := load(t, "s\x00c\x00o\x00p\x00e\x00:\x00 \x00s\x00"); err == nil || !strings.Contains(err.Error(), "UTF-16 without a byte-order mark") {
		t.Error(err)
	}
	if _, _, err := load(t, "scope: s\n\x1a"); err == nil || err.Error() != "p.yml:2: holds the control character U+001A; remove it" {
		t.Error(err)
	}
}

func TestLaterVersionOfYAML(t *testing.T) {
	for _, head := range []string{"%YAML 1.2\n---\n", "# Patroni\n%YAML 1.2\r\n---\r\n", "%YAML 1.1\n---\n", "\ufeff%YAML 1.2\n---\n"} {
		if c, _, err := load(t, head+minimal); err != nil || c.Scope != "s" {
			t.Errorf("%q: %v", head, err)
		}
	}
}
