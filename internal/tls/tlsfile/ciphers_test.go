package tlsfile

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestCiphersAreThoseOfOpenSSL(t *testing.T) {
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("openssl is not installed")
	}
	lists := []string{
		"HIGH:!aNULL:!MD5:@STRENGTH", "DEFAULT@SECLEVEL=1", "ECDHE+AESGCM:ECDHE+CHACHA20",
		"ALL:!SHA1:ECDHE-RSA-AES128-SHA", "ALL:-AES:AES256", "aRSA, +aECDSA", "RSA",
		"HIGH:!SSLv3:!TLSv1:!TLSv1.1", "SHA256", "SHA384",
	}
	for _, s := range suites {
		lists = slices.Concat(lists, []string{s.name}, strings.Fields(allKeywords+s.keywords))
	}
	slices.Sort(lists)
	for _, list := range slices.Compact(lists) {
		out, err := exec.Command("openssl", "ciphers", list).Output()
		if err != nil {
			t.Fatalf("openssl ciphers %s: %v", list, err)
		}
		theirs, ours := strings.Split(strings.TrimSpace(string(out)), ":"), Ciphers(list)
		for _, s := range suites {
			if want := slices.Contains(theirs, s.name); slices.Contains(ours, s.id) != want {
				t.Errorf("%s: OpenSSL permits %s: %t", list, s.name, want)
			}
		}
	}
}
