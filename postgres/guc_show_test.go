package postgres_test

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

func TestShowGUC(t *testing.T) {
	for _, tt := range []struct{ kind, unit, value, want string }{
		{"integer", "kB", "65536", "64MB"}, {"integer", "kB", "64MB", "64MB"}, {"integer", "kB", " 65536kB ", "64MB"},
		{"integer", "8kB", "2048", "16MB"},
		{"integer", "8kB", "16MB", "16MB"},
		{"integer", "8kB", "1", "8kB"},
		{"integer", "B", "1000", "1000B"},
		{"integer", "ms", "90000", "90s"},
		{"integer", "ms", "1.5min", "90s"},
		{"integer", "s", "86400", "1d"},
		{"integer", "min", "61", "61min"},
		{"integer", "8kB", "-1", "-1"},
		{"integer", "ms", "0", "0"},
		{"integer", "", "0x64", "100"},
		{"integer", "", "many", "many"},
		{"bool", "", "TRUE", "on"}, {"bool", "", "0", "off"}, {"bool", "", "maybe", "maybe"},
		{"enum", "", "Replica", "replica"}, {"real", "", "0.50", "0.5"}, {"real", "ms", "2", "2ms"},
		{"string", "", "It's Here", "It's Here"},
	} {
		if got := postgres.ShowGUC(tt.kind, tt.unit, tt.value); got != tt.want {
			t.Errorf("ShowGUC(%q, %q, %q) = %q, want %q", tt.kind, tt.unit, tt.value, got, tt.want)
		}
	}
}
