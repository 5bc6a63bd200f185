package postgres

import (
	"testing"
	"time"
)

func TestProgressString(t *testing.T) {
	const mb, gb = 1 << 20, 1 << 30
	for want, p := range map[string]Progress{
		"1.2 of 3.4 GB, 85 MB/s, 27 s left":        {Done: 12 * gb / 10, Total: 34 * gb / 10, Rate: 85 * mb},
		"0 of 24 MB":                               {Total: 24 * mb},
		"24 of 24 MB, 9.0 MB/s":                    {Done: 24 * mb, Total: 24 * mb, Rate: 9 * mb},
		"0.1 of 2.0 TB, 100 MB/s, 5 h 32 min left": {Done: 100 * gb, Total: 2048 * gb, Rate: 100 * mb},
		"300 MB, 12 MB/s":                          {Done: 300 * mb, Rate: 12 * mb},
		"10 of 20 GB, 20 MB/s, 9 min left":         {Done: 10 * gb, Total: 20 * gb, Rate: 20 * mb},
		"500 of 900 kB, 1.0 kB/s, 7 min left":      {Done: 500 << 10, Total: 900 << 10, Rate: 1 << 10},
		"1.0 of 1.0 GB":                            {Done: gb, Total: gb - 5*mb}, // the estimate was too low
	} {
		if got := p.String(); got != want {
			t.Errorf("%+v: %q, want %q", p, got, want)
		}
	}
	if left := (Progress{Done: 10, Total: 30, Rate: 10}).Left(); left != 2*time.Second {
		t.Errorf("left: %v", left)
	}
}
