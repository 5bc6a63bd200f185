package postgres

import (
	"fmt"
	"time"
)

// Progress is how far a copy has come.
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
	amount, unit := inUnit(max(p.Done, p.Total))
	text := amount + " " + unit.name
	if p.Total > 0 {
		text = unit.format(p.Done) + " of " + unit.format(max(p.Total, p.Done)) + " " + unit.name
	}
	if p.Rate > 0 {
		rate, unit := inUnit(p.Rate)
		text += fmt.Sprintf(", %s %s/s", rate, unit.name)
	}
	if left := p.Left(); left > 0 {
		text += ", " + roughly(left) + " left"
	}
	return text
}

// byteUnit is what sizes are written in.
type byteUnit struct {
	name string
	size float64
}

var byteUnits = []byteUnit{{"TB", 1 << 40}, {"GB", 1 << 30}, {"MB", 1 << 20}, {"kB", 1 << 10}}

// inUnit writes bytes in the greatest unit of which there is one at least.
func inUnit(bytes int64) (string, byteUnit) {
	unit := byteUnits[len(byteUnits)-1]
	for _, u := range byteUnits {
		if float64(bytes) >= u.size {
			unit = u
			break
		}
	}
	return unit.format(bytes), unit
}

// format has one digit behind the point where there is but one before it.
func (u byteUnit) format(bytes int64) string {
	n := float64(bytes) / u.size
	if n < 9.95 && n > 0 {
		return fmt.Sprintf("%.1f", n)
	}
	return fmt.Sprintf("%.0f", n)
}

// roughly writes a duration with as much as people want to know of it.
func roughly(d time.Duration) string {
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%d s", max(1, int(d.Round(time.Second).Seconds())))
	case d < time.Hour:
		return fmt.Sprintf("%d min", int(d.Round(time.Minute).Minutes()))
	}
	minutes := int(d.Round(time.Minute).Minutes())
	return fmt.Sprintf("%d h %d min", minutes/60, minutes%60)
}
