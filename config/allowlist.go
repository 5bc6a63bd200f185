package config

import (
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	"github.com/tanist-ha/tanist/internal/input/document"
)

// hostName is a name that DNS may know; one whose last label is a number is an address that went
// wrong.
var hostName = regexp.MustCompile(`^[\pL\pN_](?:[\pL\pN_.-]*[.-])?(?:[\pL\pN_-]*\pL[\pL\pN_-]*)\.?$`)

// checkAllowlist warns of entries of restapi.allowlist that admit nobody.
func checkAllowlist(s *document.Section, entries []string) {
	for _, entry := range entries {
		_, notNetwork := netip.ParsePrefix(entry)
		_, notAddress := netip.ParseAddr(entry)
		if notNetwork == nil || notAddress == nil || hostName.MatchString(entry) {
			continue
		}
		hint := "write an address, a network such as 10.0.0.0/24, or a name"
		if strings.ContainsAny(entry, "; ") {
			hint = "write one per line, or commas between them"
		}
		s.Reader.Warn(s.At("allowlist"), fmt.Sprintf("%q matches no client", entry), hint)
	}
}
