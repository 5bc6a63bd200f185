package released

import (
	"fmt"
	"go/token"
	"maps"
	"slices"
	"strings"
)

// Compare returns a sentence for each name in before that is missing from now or has another shape.
// known maps the old names of renamed types to the new ones.
func Compare(before, now API, known map[string]string, where func(name string, at token.Pos) string) []string {
	var broken []string
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if owner := name[:strings.LastIndex(name, ".")]; strings.Contains(owner, ".") && now[owner].Shape == "" {
			continue // the removal of the type is already reported
		}
		old, is := withCurrentNames(before[name].Shape, known), withCurrentNames(now[name].Shape, known)
		if why := incompatibility(old, is); why != "" {
			broken = append(broken, fmt.Sprintf("%s: %s %s", where(name, now[name].At), name, why))
		}
	}
	return broken
}

// incompatibility explains why a change of shape breaks callers, and what to do. It returns "" if
// it breaks none.
func incompatibility(old, is string) string {
	needed, wasOpen := strings.CutPrefix(old, openInterface)
	needs, isOpen := strings.CutPrefix(is, openInterface)
	switch {
	case is == old, old == plainStruct && is == comparableStruct:
		return ""
	case old == comparableStruct && is == plainStruct:
		return "was comparable and is not any more: keep slices, maps and functions out of it, or behind a pointer"
	case is == "":
		return "was released and is gone: keep it, and mark it \"Deprecated:\" with what replaces it"
	case wasOpen && isOpen:
		added := slices.DeleteFunc(strings.Fields(needs), func(m string) bool {
			return slices.Contains(strings.Fields(needed), m)
		})
		if len(added) == 0 {
			return "" // each method that is gone has a sentence of its own
		}
		return "has a new method that implementations elsewhere lack (" + strings.Join(added, ", ") +
			"): make it an optional interface of its own, as dcs.Operable is"
	case strings.HasPrefix(old, "const ") && strings.Contains(old, " = "):
		return fmt.Sprintf("was released as `%s` and is `%s`, which others have stored or sent: keep the value",
			old, is)
	}
	return fmt.Sprintf("was released as `%s` and is `%s`: keep it as it was, and give what is new another name",
		old, is)
}
