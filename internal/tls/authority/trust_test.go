package authority_test

import (
	"encoding/base64"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/tls/authority"
)

func TestWeakness(t *testing.T) {
	for secret, isWeak := range map[string]bool{
		"$(head -c 24 /dev/urandom | base64)": true,
		"$(</run/secrets/tanist-tls)":         true,
		"`openssl rand -base64 24`":           true,
		"${TANIST_CLUSTER_TLS_SECRET}":        true,
		"prod-${TLS_SECRET:-change me}":       true,
		"$TANIST_CLUSTER_TLS_SECRET":          true,
		"{{ vault_tanist_tls_secret }}":       true,
		strings.Repeat("ä", 24) + " ":         true,
		strings.Repeat(" ", 24):               true,
		"/etc/patroni/secrets/tls":            true,
		"/run/credentials/My Cluster":         true,
		"/pgdata/Secrets/cluster.key":         true,
		"secrets/production/tls-secret":       true,
		"file:///etc/patroni/secret":          true,
		"$CREDENTIALS_DIRECTORY/tls":          true,
		"/k3vQ9xT1/B7wL5cR2yH8abc/efGHijk":    false,
		"":                                    false,
		"MRZXK4TFMFWGY6LSMFXGI33NGE":          false,
		"k$(9#Lq)z{T!w${x^7}&Ub{{3rV":         false,
		"aaaaaaaaaaaaXaaaaaaaaaaaa":           false,
	} {
		if why := authority.Weakness(secret); (why != "") != isWeak {
			t.Errorf("%q: %q", secret, why)
		}
	}
}

func TestRandomSecretIsNotWeak(t *testing.T) {
	random, raw := rand.NewChaCha8([32]byte{}), make([]byte, 24)
	for range 50_000 {
		_, _ = random.Read(raw)
		if secret := base64.StdEncoding.EncodeToString(raw); authority.Weakness(secret) != "" {
			t.Errorf("%s is %s", secret, authority.Weakness(secret))
		}
	}
}
