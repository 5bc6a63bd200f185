package doctor

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/finding"
)

func TestLowDiskOfTheStoreIsReportedOnce(t *testing.T) {
	data := t.TempDir()
	if err := os.Mkdir(filepath.Join(data, "pg_tblspc"), 0o700); err != nil {
		t.Fatal(err)
	}
	ofData, err := diskOf(data)
	if err != nil {
		t.Skip(err)
	}
	for name, c := range map[string]struct {
		disk  disk
		isLow bool
	}{
		"its own is low":    {disk{"other", 100, 1}, true},
		"its own has space": {disk{"other", 100, 50}, false},
		"that of the data":  {disk{ofData.device, 100, 1}, false},
	} {
		got := c.disk.ofStore("a", data)
		if (len(got) == 1 && got[0].Kind == finding.DiskLow) != c.isLow {
			t.Errorf("%s: %v", name, got)
		}
	}
}
