package statuspage

import (
	"testing"

	"github.com/tanist-ha/tanist/finding"
)

func TestOnlyAnEarlierReleaseIsGroupedByItsWording(t *testing.T) {
	for effect, cards := range map[finding.Finding]int{
		{Cause: "certificate", Message: "TLS fails"}:               1,
		{Cause: "other", Message: "certificates-db cannot log in"}: 2,
		{Message: "its certificate has expired"}:                   1,
		{Message: "the password is wrong"}:                         2,
	} {
		effect.Kind = finding.ReplicationLoginFails
		if got := cardsOf([]finding.Finding{{Kind: finding.CertificateExpired}, effect}); len(got) != cards {
			t.Errorf("%+v: %d cards, want %d", effect, len(got), cards)
		}
	}
}
