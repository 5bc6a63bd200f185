package embedetcd

import "testing"

// A file that fills the quota is always either defragmented or reported as too full. The test ends
// with a borderline case: a file of 15.6 MiB with 14.07 MiB in use, and a quota of 16 MiB.
func TestFullFileIsRewrittenOrRefused(t *testing.T) {
	const quota, step = 16 << 20, 16 << 10
	for size := int64(step); size <= quota; size += step {
		for used := int64(step); used <= size; used += step {
			switch rewrite := isWorthDefragmenting(size, used, quota, true); {
			case rewrite && isWorthDefragmenting(used+step, used, quota, true):
				t.Fatalf("%d of %d used: worth rewriting again when it was", used, size)
			case !rewrite && fillsQuota(size, quota) && used < quota*87/100:
				t.Fatalf("%d of %d used: nobody makes room, and there is some", used, size)
			}
		}
	}
	if !isWorthDefragmenting(16343040, 14753792, quota, true) {
		t.Fatal("what a new file would make room for is not rewritten")
	}
}
