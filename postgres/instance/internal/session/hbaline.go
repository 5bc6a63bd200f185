package session

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/tanist-ha/tanist/internal/pg/hba"
)

// login is a connection attempt to match against pg_hba.conf.
type login struct {
	user, database string
	// from is the local address that was connected to, which is also the client's address. For a
	// socket it is the folder.
	from string
	tls  bool
}

// matchingRule describes the first rule that matches the login, for an error message. It returns ""
// if none matches.
func (l login) matchingRule(rules []hba.Rule) string {
	for _, r := range rules {
		var words []string
		for _, f := range r.Fields {
			words = append(words, f.String())
		}
		if len(words) >= 4 && l.matchesNames(r.Fields[1], r.Fields[2]) && l.matchesConnection(words) {
			// Options may hold the password of an LDAP or RADIUS server.
			return fmt.Sprintf("%s, line %d: %s", r.File, r.Line, strings.Join(words[:methodIndex(words)+1], " "))
		}
	}
	return ""
}

// methodIndex is the place of the method in a line.
func methodIndex(words []string) int {
	at := 4
	if words[0] == "local" {
		at = 3
	} else if _, err := netip.ParseAddr(words[3]); err == nil && len(words) > 5 {
		if _, err := netip.ParseAddr(words[4]); err == nil {
			at = 5 // after the mask
		}
	}
	return min(at, len(words)-1)
}

func (l login) matchesConnection(words []string) bool {
	socket := strings.HasPrefix(l.from, "/")
	switch words[0] {
	case "local":
		return socket
	case "host", "hostnogssenc":
		return !socket && l.matchesAddress(words[3:])
	case "hostssl":
		return !socket && l.tls && l.matchesAddress(words[3:])
	case "hostnossl":
		return !socket && !l.tls && l.matchesAddress(words[3:])
	}
	return false
}

func (l login) matchesNames(databases, users hba.Field) bool {
	sameUser := databases.Has("sameuser") && l.user == l.database
	return (databases.Has("all") || databases.Names(l.database) || sameUser) &&
		(users.Has("all") || users.Names(l.user))
}

// matchesAddress compares the address: a word, ADDRESS/BITS, or an address and its mask.
func (l login) matchesAddress(words []string) bool {
	at := words[0]
	switch at {
	case "all", "samehost", "samenet", l.from:
		return true
	}
	own, err := netip.ParseAddr(l.from)
	if err != nil {
		own = netip.AddrFrom4([4]byte{127, 0, 0, 1}) // localhost
	}
	if net, err := netip.ParsePrefix(at); err == nil {
		return net.Contains(own)
	}
	addr, err := netip.ParseAddr(at)
	if err != nil || len(words) < 2 {
		return false
	}
	mask, err := netip.ParseAddr(words[1])
	return err == nil && equalUnderMask(mask.AsSlice(), addr.AsSlice(), own.AsSlice())
}

func equalUnderMask(mask, a, b []byte) bool {
	if len(mask) != len(a) || len(a) != len(b) {
		return false
	}
	for i := range mask {
		if a[i]&mask[i] != b[i]&mask[i] {
			return false
		}
	}
	return true
}
