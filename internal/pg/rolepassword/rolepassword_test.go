package rolepassword

import (
	"regexp"
	"testing"
)

// PostgreSQL 17 stored the same for 81,152 passwords: of each letter in blocks that have
// exceptions, alone, between Latin and between Hebrew letters.
func TestPrepare(t *testing.T) {
	for password, want := range map[string]string{
		"": "", "a b": "a b", "\x01": "\x01",
		"m²™ﬁ":     "m2TMfi",
		"Ａ":        "A",
		"A\u0308":  "Ä",
		"a\u00adb": "ab",
		"a\u1806b": "ab",
		"a\u00a0b": "a b",
		"a\u200bb": "a b",
		"가":        "가",
		// none that may be normalized
		"\u00ad": "\u00ad", "²\u0221": "²\u0221", "²\ue000": "²\ue000", "²\xff": "²\xff",
		"\u05d0²\u05d0":  "\u05d02\u05d0",
		"\u05d0²":        "\u05d0²",
		"\u05d0a²\u05d0": "\u05d0a²\u05d0",
		"\u05d0™\u05d0":  "\u05d0TM\u05d0",
	} {
		if got := Prepare(password); got != want {
			t.Errorf("Prepare(%+q) = %+q, want %+q", password, got, want)
		}
	}
}

func TestVerifier(t *testing.T) {
	if got, err := Verifier("md5", "postgres", "secret"); got != "md553f48b7c4b76a86ce72276c5755f217d" || err != nil {
		t.Errorf("md5: %s, %v", got, err)
	}
	got, err := Verifier("scram-sha-256", "postgres", "secret")
	if !regexp.MustCompile(`^SCRAM-SHA-256\$4096:[\w+/]{22}==\$[\w+/]{43}=:[\w+/]{43}=$`).MatchString(got) ||
		err != nil {
		t.Errorf("SCRAM: %s, %v", got, err)
	}
}

func TestMatches(t *testing.T) {
	for _, encryption := range []string{"md5", "scram-sha-256"} {
		verifier, err := Verifier(encryption, "admin", "right")
		if err != nil || !Matches(verifier, "admin", "right") || Matches(verifier, "admin", "wrong") {
			t.Errorf("%s: %s, %v", encryption, verifier, err)
		}
	}
}
