package archive

import "testing"

func TestCopiesNeedFreeSpace(t *testing.T) {
	for _, tc := range []struct {
		size, free int64 // MB
		fits       bool
	}{{16, 80, true}, {16, 79, false}, {1000, 2000, true}, {1000, 1999, false}} {
		if err := checkFreeSpace(tc.size<<20, new(tc.free<<20)); (err == nil) != tc.fits {
			t.Errorf("%d MB with %d MB free: %v", tc.size, tc.free, err)
		}
	}
	if checkFreeSpace(1, nil) == nil {
		t.Error("files are copied to a disk whose free space is unknown")
	}
}
