package postgres

import (
	"fmt"
	"time"
)

// Progress is the progress of a clone or a rewind.
type Progress struct {
	Done  int64 // bytes
	Total int64 `json:",omitempty"` // an estimate; 0: not known
	Rate  int64 `json:",omitempty"` // bytes per second, recently; 0: not known yet, or nothing moves
}

// Left is how long the rest takes at this rate; 0: nothing is left, or unknown.
func (p Progress) Left() time.Duration {
	if p.Rate <= 0 || p.Total <= p.Done {
		return 0
	}
	return time.Duration(float64(p.Total-p.Done) / float64(p.Rate) * float64(time.Second))
}

// String is for people: "1.2 of 3.4 GB, 85 MB/s, 27 s left". Units are those of PostgreSQL: a kB
// has 1024 bytes.
func (p Progress) String() string {
	amount, unit := formatBytes(max(p.Done, p.Total))
	text := amount + " " + unit.name
	if p.Total > 0 {
		text = unit.format(p.Done) + " of " + unit.format(max(p.Total, p.Done)) + " " + unit.name
	}
	if p.Rate > 0 {
		rate, unit := formatBytes(p.Rate)
		text += fmt.Sprintf(", %s %s/s", rate, unit.name)
	}
	if left := p.Left(); left > 0 {
		text += ", " + formatRoundedDuration(left) + " left"
	}
	return text
}

// byteUnit is a unit in which sizes are printed.
type byteUnit struct {
	name string
	size float64
}

var byteUnits = []byteUnit{{"TB", 1 << 40}, {"GB", 1 << 30}, {"MB", 1 << 20}, {"kB", 1 << 10}}

// formatBytes formats bytes in the largest unit that gives a value of at least one.
func formatBytes(bytes int64) (string, byteUnit) {
	unit := byteUnits[len(byteUnits)-1]
	for _, u := range byteUnits {
		if float64(bytes) >= u.size {
			unit = u
			break
		}
	}
	return unit.format(bytes), unit
}

// format prints one decimal place for values below 10, and none otherwise.
func (u byteUnit) format(bytes int64) string {
	n := float64(bytes) / u.size
	if n < 9.95 && n > 0 {
		return fmt.Sprintf("%.1f", n)
	}
	return fmt.Sprintf("%.0f", n)
}

// formatRoundedDuration rounds a duration to seconds or minutes, for display.
func formatRoundedDuration(d time.Duration) string {
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%d s", max(1, int(d.Round(time.Second).Seconds())))
	case d < time.Hour:
		return fmt.Sprintf("%d min", int(d.Round(time.Minute).Minutes()))
	}
	minutes := int(d.Round(time.Minute).Minutes())
	return fmt.Sprintf("%d h %d min", minutes/60, minutes%60)
}
