package ha

import (
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
)

// withOwnScheme gives our member key the https address apiURL, if it has that address with http.
// An agent takes the keys of its earlier run over only if the addresses are the same, and a REST
// API that has got TLS is still at the same place. Only a key that names its data directory is
// changed, because the rules then check that too.
func withOwnScheme(members []dcs.Member, name, apiURL string) []dcs.Member {
	place, isSecure := strings.CutPrefix(apiURL, "https://")
	if !isSecure {
		return members
	}
	i := slices.IndexFunc(members, func(m dcs.Member) bool { return m.Name == name })
	if i < 0 || members[i].Data.TanistDirID == "" || members[i].Data.APIURL != "http://"+place {
		return members
	}
	members = slices.Clone(members) // the store's client may keep them
	members[i].Data.APIURL = apiURL
	return members
}
