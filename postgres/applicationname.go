package postgres

import (
	"fmt"
	"strings"
)

// MaxApplicationName is how many bytes of an application_name pg_stat_replication shows.
const MaxApplicationName = 63

// escapingVersion is the first server version that escapes the bytes which older ones replace.
const escapingVersion = 160000

// ApplicationName is the application_name of a standby that has connected under a member's name.
// The server cuts the name to [MaxApplicationName]. Then it replaces each byte that is not
// printable ASCII, by ? or, from version 16 on, by \xNN. It looks for the result in
// synchronous_standby_names. serverVersion is as in server_version_num.
func ApplicationName(member string, serverVersion int) string {
	member = member[:min(len(member), MaxApplicationName)]
	printable := func(c rune) bool { return c >= ' ' && c <= '~' }
	if !strings.ContainsFunc(member, func(c rune) bool { return !printable(c) }) {
		return member
	}
	var b strings.Builder
	for _, c := range []byte(member) {
		switch {
		case printable(rune(c)):
			b.WriteByte(c)
		case serverVersion >= escapingVersion:
			fmt.Fprintf(&b, `\x%02x`, c)
		default:
			b.WriteByte('?')
		}
	}
	return b.String()
}

// IsApplicationOf reports whether pg_stat_replication of some server version shows a member's
// standby under this application_name.
func IsApplicationOf(application, member string) bool {
	escaped := ApplicationName(member, escapingVersion)
	return application == ApplicationName(member, 0) || application == escaped[:min(len(escaped), MaxApplicationName)]
}
