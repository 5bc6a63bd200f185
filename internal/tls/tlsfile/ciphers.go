package tlsfile

import (
	"crypto/tls"
	"slices"
	"strings"
)

// cipherSuite is a cipher suite of TLS 1.2 that Go considers secure.
type cipherSuite struct {
	id       uint16
	name     string // as OpenSSL names it
	keywords string // the OpenSSL keywords that select it, in addition to allKeywords
}

const (
	allKeywords = "ALL DEFAULT HIGH ECDHE EECDH ECDH kECDHE kEECDH "
	ecdsaKey    = "aECDSA ECDSA "
	rsaKey      = "aRSA "
	aes128GCM   = "AES AES128 AESGCM TLSv1.2"
	aes256GCM   = "AES AES256 AESGCM TLSv1.2"
	chacha20    = "CHACHA20 TLSv1.2"
	aes128CBC   = "AES AES128 CBC SHA SHA1 TLSv1 TLSv1.0"
	aes256CBC   = "AES AES256 CBC SHA SHA1 TLSv1 TLSv1.0"
)

var suites = []cipherSuite{
	{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, "ECDHE-ECDSA-AES128-GCM-SHA256", ecdsaKey + aes128GCM},
	{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, "ECDHE-RSA-AES128-GCM-SHA256", rsaKey + aes128GCM},
	{tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, "ECDHE-ECDSA-AES256-GCM-SHA384", ecdsaKey + aes256GCM},
	{tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, "ECDHE-RSA-AES256-GCM-SHA384", rsaKey + aes256GCM},
	{tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, "ECDHE-ECDSA-CHACHA20-POLY1305", ecdsaKey + chacha20},
	{tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256, "ECDHE-RSA-CHACHA20-POLY1305", rsaKey + chacha20},
	{tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA, "ECDHE-ECDSA-AES128-SHA", ecdsaKey + aes128CBC},
	{tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA, "ECDHE-RSA-AES128-SHA", rsaKey + aes128CBC},
	{tls.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA, "ECDHE-ECDSA-AES256-SHA", ecdsaKey + aes256CBC},
	{tls.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA, "ECDHE-RSA-AES256-SHA", rsaKey + aes256CBC},
}

// matches reports whether s has all the keywords of a selector such as ECDHE+AESGCM.
func (s cipherSuite) matches(selector string) bool {
	has := append(strings.Fields(allKeywords+s.keywords), s.name, tls.CipherSuiteName(s.id))
	for keyword := range strings.SplitSeq(selector, "+") {
		if !slices.Contains(has, keyword) {
			return false
		}
	}
	return true
}

// Ciphers returns the suites of TLS 1.2 that a cipher list in OpenSSL's notation permits, as far as
// Go offers them. Like OpenSSL, it skips unknown names. Go chooses the order.
func Ciphers(list string) []uint16 {
	rules := strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(":,; \t\r\n", r) })
	var ids []uint16
	for _, s := range suites {
		if s.permittedBy(rules) {
			ids = append(ids, s.id)
		}
	}
	return ids
}

func (s cipherSuite) permittedBy(rules []string) (permitted bool) {
	for _, rule := range rules {
		rule, _, _ = strings.Cut(rule, "@") // @STRENGTH, @SECLEVEL
		if !s.matches(strings.TrimLeft(rule, "!-+")) {
			continue
		}
		switch rule[0] {
		case '!':
			return false
		case '-':
			permitted = false
		case '+': // only changes the order
		default:
			permitted = true
		}
	}
	return permitted
}
