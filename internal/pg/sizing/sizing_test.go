package sizing

import "testing"

func TestFor(t *testing.T) {
	for memory, want := range map[int64][3]string{
		512 * mb:     {"128MB", "256MB", "64MB"},
		2 * gb:       {"512MB", "1GB", "64MB"},
		7821*mb + 17: {"1955MB", "3910MB", "244MB"},
		24 * gb:      {"6GB", "12GB", "768MB"},
		64 * gb:      {"8GB", "32GB", "1GB"},
		1024 * gb:    {"8GB", "512GB", "1GB"},
	} {
		p := For(memory)
		got := [3]string{p[SharedBuffers], p["effective_cache_size"], p["maintenance_work_mem"]}
		if got != want || Needed(got[0]) > memory {
			t.Errorf("%s: got %s, want %s", Format(memory), got, want)
		}
	}
}

func TestNeeded(t *testing.T) {
	for value, want := range map[string]int64{"": 0, "much": 0, "128MB": 0, "6GB": 12 * gb, "131072": 2 * gb} {
		if got := Needed(value); got != want {
			t.Errorf("%q: got %d, want %d", value, got, want)
		}
	}
}

func TestParse(t *testing.T) {
	for text, want := range map[string]int64{
		"4GB": 4 * gb, "4g": 4 * gb, "0.5Gi": 512 * mb, "512 MiB": 512 * mb, "010GB": 10 * gb,
		"": 0, "4": 0, "0GB": 0, "-1GB": 0, "50%": 0, "99999999999TB": 0,
	} {
		if got, err := Parse(text); got != want || (err != nil) != (want == 0) {
			t.Errorf("%q: got %d, %v", text, got, err)
		}
	}
}
