package conf

import "testing"

// The bounds are read with units behind them and without: PostgreSQL's releases differ.
func TestNearestValidValue(t *testing.T) {
	for complaint, want := range map[string]string{
		`32 kB is outside the valid range for parameter "work_mem" (64 .. 2147483647)`:       "64",
		`32 kB is outside the valid range for parameter "work_mem" (64 kB .. 2147483647 kB)`: "64",
		`11 is outside the valid range for parameter "extra_float_digits" (-15 .. 3)`:        "3",
		`1e+10 ms is outside the valid range for parameter "vacuum_cost_delay" (0 .. 100)`:   "100",
		`invalid value for parameter "work_mem": "x"`:                                        "",
		`invalid value for parameter "work_mem": "9999999GB"` + tooLarge:                     "2147483647",
	} {
		if got := nearestValidValue("x", complaint); got != want {
			t.Errorf("%s: got %q, want %q", complaint, got, want)
		}
	}
}
