package keyfindings

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/ha/synchronous"
)

func TestNearlyEqualSites(t *testing.T) {
	remoteOnly := nodeapi.SyncSettings{Mode: "on", CrossSite: synchronous.RemoteOnly}
	perTag := nodeapi.SyncSettings{Mode: "on", Per: "dc"}
	for want, pairs := range map[finding.Severity][][2]string{
		finding.Critical: {{"seoul", "Seoul"}, {"us-east-1", "us_east1"}, {"dc01", "DC1"}, {"new york", "NewYork"}},
		finding.Info:     {{"seoul", "soeul"}, {"seoul", "seol"}, {"seoul", "seoull"}, {"tokyo-1", "tokio-1"}},
		"": {
			{"seoul", "seoul"}, {"seoul", "tokyo"}, {"dc1", "dc2"}, {"dc1", "dc10"}, {"dc-1-1", "dc-11"},
			{"zonea", "zoneb"}, {"us-east-1a", "us-east-1b"}, {"eastus", "westus"}, {"eastus", "eastus2"},
			{"eu-north", "eu-south"}, {"apse1", "apne1"}, {"서울", "도쿄"}, {"seoul", "seoul-b"},
		},
	} {
		for _, pair := range pairs {
			var bySite, byTag dcs.Cluster
			for n, name := range []string{"a", "b"} {
				site, tags := dcs.MemberData{Site: pair[n]}, dcs.MemberData{Tags: map[string]any{"dc": pair[n]}}
				bySite.Members = append(bySite.Members, dcs.Member{Name: name, Data: site})
				byTag.Members = append(byTag.Members, dcs.Member{Name: name, Data: tags})
			}
			all, count := OfSites(&bySite, &remoteOnly), min(len(want), 1)
			if len(all) != count || count > 0 && (all[0].Severity != want || all[0].Kind != finding.SiteNamesSimilar) {
				t.Errorf("sites %q: %v, want %q", pair, all, want)
			}
			if all := OfSites(&byTag, &perTag); len(all) != count {
				t.Errorf("tags %q: %v", pair, all)
			}
		}
	}
}
