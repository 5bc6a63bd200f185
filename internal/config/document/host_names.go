package document

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
)

// certificateName matches a host name, whose first label may be a wildcard.
var certificateName = regexp.MustCompile(`^(\*\.)?[\w-]+(\.[\w-]+)*\.?$`)

// maxHostName is the limit of DNS.
const maxHostName = 254

// HostNames reads host names and IP addresses for a certificate, and returns the valid ones in
// sorted order.
func (s *Section) HostNames(key string) []string {
	names := slices.DeleteFunc(s.Words(key), func(name string) bool {
		ip, err := netip.ParseAddr(name)
		isValid := err == nil && ip.Zone() == "" || certificateName.MatchString(name) && len(name) <= maxHostName
		if !isValid {
			s.Reader.Fail(s.At(key), fmt.Sprintf("%q is neither a host name nor an IP address", name),
				"write the host as clients do, without a port")
		}
		return !isValid
	})
	slices.Sort(names)
	return slices.Compact(names)
}
