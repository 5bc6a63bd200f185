package jointoken

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/tls/authority"
)

const secret = "THE-SECRET-OF-THE-CLUSTER-1"

func newToken(t *testing.T, secret string) (*authority.Authority, Token) {
	t.Helper()
	ca, err := authority.New(secret, "")
	if err != nil {
		t.Fatal(err)
	}
	token, err := New(ca, time.Unix(1_900_000_000, 0))
	if err != nil {
		t.Fatal(err)
	}
	return ca, token
}

func TestEveryTypoIsFound(t *testing.T) {
	_, token := newToken(t, secret)
	text := token.Text()
	if got, err := Parse(" " + text[:50] + "\r\n" + text[50:] + "\n"); err != nil || got != token {
		t.Fatalf("a wrapped token: %v, %v", got, err)
	}
	for i := range text {
		other := map[bool]string{true: "b", false: "a"}[text[i] == 'a']
		for _, typo := range []string{text[:i], text[:i] + text[i+1:], text[:i] + other + text[i+1:], text + other} {
			if _, err := Parse(typo); err == nil || strings.Contains(err.Error(), text[len(prefix):][:8]) {
				t.Fatalf("%s: %v", typo, err)
			}
		}
	}
}

func TestPrintingShowsOnlyTheID(t *testing.T) {
	_, token := newToken(t, secret)
	if got := fmt.Sprintf("%v %+v", token, &token); got != token.ID()+" "+token.ID() {
		t.Error(got)
	}
}

// Whoever can write to the DCS must not get more from a record than its issuer has granted.
func TestRecordIsBoundToSecretAndTerms(t *testing.T) {
	ca, token := newToken(t, secret)
	record, err := NewRecord(ca, token, "")
	if err != nil || !record.Matches(ca, token) {
		t.Fatalf("its own token does not match: %v", err)
	}
	rotated, err := authority.New(secret+"-NEW", secret)
	if err != nil || record.Matches(rotated, token) {
		t.Errorf("it survives a rotation of the secret: %v", err)
	}
	prolonged := token
	if prolonged.fields.Expires++; record.Matches(ca, prolonged) {
		t.Error("it matches a token with a later expiry")
	}
	if record.Replaces = "node1"; record.Matches(ca, token) {
		t.Error("it may replace a member")
	}
}
