package config

import "testing"

func TestUnreadableTextIsRefusedWithItsLine(t *testing.T) {
	const notUTF8 = ": not UTF-8; save the file as UTF-8"
	for text, want := range map[string]string{
		"scope: s\n# K\xf6ln\n":         "p.yml:2" + notUTF8, // Latin-1
		"scope: s\n# \x83f\x81[\n":      "p.yml:2" + notUTF8, // Shift-JIS
		"s\x00:\x00 \x00s\x00":          "p.yml:1" + notUTF8, // UTF-16 without a byte-order mark
		"\xff\xfe\x00\x00s\x00\x00\x00": "p.yml:1" + notUTF8, // UTF-32
		"scope: s\n\x1a":                "p.yml:2: holds the control character U+001A; remove it",
	} {
		if _, _, err := load(t, text); err == nil || err.Error() != want {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func TestByteOrderMarkIsAccepted(t *testing.T) {
	little, big := []byte("\xff\xfe"), []byte("\xfe\xff")
	for _, c := range []byte(minimal) {
		little, big = append(little, c, 0), append(big, 0, c)
	}
	for _, text := range []string{"\ufeff" + minimal, string(little), string(big)} {
		if c, _, err := load(t, text); err != nil || c.Scope != "s" {
			t.Errorf("%q: %v", text[:3], err)
		}
	}
}

func TestLaterVersionOfYAML(t *testing.T) {
	for _, head := range []string{
		"%YAML 1.2\n---\n",
		"# Patroni\n%YAML 1.2\r\n---\r\n",
		"%YAML 1.1\n---\n",
		"\ufeff%YAML 1.2\n---\n",
	} {
		if c, _, err := load(t, head+minimal); err != nil || c.Scope != "s" {
			t.Errorf("%q: %v", head, err)
		}
	}
}
