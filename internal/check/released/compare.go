package released

import (
	"fmt"
	"go/token"
	"maps"
	"slices"
	"strings"
)

// Compare returns a sentence for each name of before that now does not have, or has in another
// shape. known are types that have got another name.
func Compare(before, now API, known map[string]string, where func(name string, at token.Pos) string) []string {
	var broken []string
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if owner := name[:strings.LastIndex(name, ".")]; strings.Contains(owner, ".") && now[owner].Shape == "" {
			continue // the type is gone, which says it all
		}
		old, is := renamed(before[name].Shape, known), renamed(now[name].Shape, known)
		if why := breaks(old, is); why != "" {
			broken = append(broken, fmt.Sprintf("%s: %s %s", where(name, now[name].At), name, why))
		}
	}
	return broken
}

// breaks says why whoever uses a name as it was cannot use it as it is, and what to do.
func breaks(old, is string) string {
	needed, wasOpen := strings.CutPrefix(old, open)
	needs, isOpen := strings.CutPrefix(is, open)
	switch {
	case is == old, old == plainStruct && is == comparableStruct:
		return ""
	case old == comparableStruct && is == plainStruct:
		return "was comparable and is not any more: keep slices, maps and functions out of it, or behind a pointer"
	case is == "":
		return "was released and is gone: keep it, and mark it \"Deprecated:\" with what replaces it"
	case wasOpen && isOpen:
		added := slices.DeleteFunc(strings.Fields(needs), func(m string) bool { return slices.Contains(strings.Fields(needed), m) })
		if len(added) == 0 {
			return "" // each method that is gone has a sentence of its own
		}
		return "has a new method that implementations elsewhere lack (" + strings.Join(added, ", ") + "): make it an optional interface of its own, as dcs.Operable is"
	case strings.HasPrefix(old, "const ") && strings.Contains(old, " = "):
		return fmt.Sprintf("was released as `%s` and is `%s`, which others have stored or sent: keep the value", old, is)
	}
	return fmt.Sprintf("was released as `%s` and is `%s`: keep it as it was, and give what is new another name", old, is)
}
