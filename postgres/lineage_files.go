package postgres

import "strings"

// Holds reports whether the named archive file belongs to the WAL of l. The file is a segment (also
// with ".partial"), a backup label or a timeline history. Files of a branch that l abandoned do not
// belong: in an archive they would be mistaken for the WAL that follows.
func (l Lineage) Holds(name string, segmentSize int) bool {
	segment, suffix, _ := strings.Cut(name, ".")
	timeline, start, err := ParseWALFileName(segment, segmentSize)
	if suffix == "history" {
		timeline, start, err = ParseWALFileName(segment+strings.Repeat("0", 16), segmentSize)
	}
	if err != nil || timeline == 0 {
		return false
	}
	if timeline == l.Timeline {
		return true
	}
	point, passed := l.History.SwitchPoint(timeline)
	if suffix == "" {
		return passed && start+LSN(segmentSize) <= point
	}
	return passed && (suffix == "history" || start < point)
}
