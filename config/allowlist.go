package config

import (
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	"github.com/tanist-ha/tanist/internal/config/document"
)

// hostNamePattern matches a DNS name. If the last label is a number, it is a mistyped IP address.
var hostNamePattern = regexp.MustCompile(`^[\pL\pN_](?:[\pL\pN_.-]*[.-])?(?:[\pL\pN_-]*\pL[\pL\pN_-]*)\.?$`)

// checkAllowlist warns about entries of restapi.allowlist that match no client.
func checkAllowlist(s *document.Section, entries []string) {
	for _, entry := range entries {
		_, notNetwork := netip.ParsePrefix(entry)
		_, notAddress := netip.ParseAddr(entry)
		if notNetwork == nil || notAddress == nil || hostNamePattern.MatchString(entry) {
			continue
		}
		hint := "write an address, a network such as 10.0.0.0/24, or a name"
		if strings.ContainsAny(entry, "; ") {
			hint = "write one per line, or commas between them"
		}
		s.Reader.Ignore(s.At("allowlist"), fmt.Sprintf("%q matches no client", entry), hint)
	}
}
