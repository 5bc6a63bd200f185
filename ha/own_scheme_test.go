package ha

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
)

func TestOnlyOurOwnAddressGetsTLS(t *testing.T) {
	const own = "https://a:8008/patroni"
	for _, c := range []struct {
		name, url, dir string
		isOurs         bool
	}{
		{"a", "http://a:8008/patroni", "dir", true},
		{"a", "http://a:8008/patroni", "", false},
		{"a", "http://a:8009/patroni", "dir", false},
		{"b", "http://a:8008/patroni", "dir", false},
	} {
		read := []dcs.Member{{Name: c.name, Data: dcs.MemberData{APIURL: c.url, TanistDirID: c.dir}}}
		got := withOwnScheme(read, "a", own)[0].Data.APIURL
		if (got == own) != c.isOurs || read[0].Data.APIURL != c.url {
			t.Errorf("%+v gives %s, and leaves %s", c, got, read[0].Data.APIURL)
		}
	}
}
