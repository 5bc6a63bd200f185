package operate

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
)

func TestWaitEndsForADiskThatKeepsHanging(t *testing.T) {
	const message = "the disk of b hangs"
	sound, hung := dcs.Member{Name: "b"}, dcs.Member{Name: "b"}
	hung.Data.TanistFindings = []finding.Finding{finding.New(finding.DiskHangs, "b", message)}
	disks, now, said := hungDisks{}, time.Now(), ""
	check := func(m dcs.Member) error {
		now = now.Add(hungDiskPatience * 2 / 3)
		return disks.check(&dcs.Cluster{Members: []dcs.Member{m}}, "b", now, func(p Progress) { said += p.Message })
	}
	for i, m := range []dcs.Member{hung, hung, sound, hung, hung} {
		if err := check(m); err != nil {
			t.Errorf("look %d: %v", i, err)
		}
	}
	if err := disks.check(&dcs.Cluster{}, "b", now, nil); err != nil {
		t.Errorf("without the DCS: %v", err)
	}
	if err := check(hung); !strings.Contains(fmt.Sprint(err), message) {
		t.Errorf("after a long hang: %v", err)
	}
	if strings.Count(said, message) != 2 {
		t.Errorf("the warnings about two hangs are %q", said)
	}
}
