package hba

import "strings"

// RejectsReplication reports whether lines provably reject all physical replication over TCP. It is
// false if that depends on the client or on another file, and for lines that PostgreSQL would not
// load.
func RejectsReplication(lines []string) bool {
	hasRules := false
	isClosed := map[string]bool{} // by connection type
	for _, r := range records(strings.Join(lines, "\n"), "") {
		if len(r.Fields) == 0 {
			continue
		}
		hasRules = true
		switch kind := r.Fields[0][0].Text(); {
		case kind == "local":
		case !strings.HasPrefix(kind, "host"), len(r.Fields) < 5, strings.Contains(r.Fields[1].String(), "@"):
			return false
		case !r.Fields[1].Has("replication"), isClosed["host"], isClosed[kind]:
		case !r.Fields[len(r.Fields)-1].Names("reject"):
			return false
		case r.Fields[2].Has("all") && r.Fields[3].Has("all"):
			isClosed[kind] = true
		}
	}
	return hasRules
}
