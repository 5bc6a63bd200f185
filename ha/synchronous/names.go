package synchronous

import (
	"cmp"
	"slices"
	"strings"
)

// Names is a set of members, sorted. As in PostgreSQL's own list the case of letters does not
// count, and each name keeps its spelling.
type Names []string

// NamesOf makes a set of names in any order.
func NamesOf(names ...string) Names { return Names(nil).With(names...) }

// ParseNames reads the comma separated list that /sync has.
func ParseNames(list string) Names {
	var n Names
	for name := range strings.SplitSeq(list, ",") {
		n = n.With(strings.TrimSpace(name))
	}
	return n
}

// NameProblem says why a member of this name cannot be a synchronous standby. It is empty if it
// can.
func NameProblem(name string) string {
	switch {
	case strings.Contains(name, ","):
		return "/sync separates names by commas"
	case strings.TrimSpace(name) != name:
		return "/sync cannot hold white space around a name"
	case name == "*":
		return "* stands for any standby in synchronous_standby_names"
	case compareNames(name, Nobody) == 0:
		return "the name is reserved"
	}
	return ""
}

// String is the list as /sync has it.
func (n Names) String() string { return strings.Join(n, ",") }

// compareNames orders names as PostgreSQL compares them: it ignores the case of ASCII letters only.
func compareNames(a, b string) int { return cmp.Compare(lowerASCII(a), lowerASCII(b)) }

// lowerASCII returns name with its ASCII letters in lower case.
func lowerASCII(name string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			r += 'a' - 'A'
		}
		return r
	}, name)
}

// Has reports whether a member is in the set.
func (n Names) Has(name string) bool {
	_, found := slices.BinarySearchFunc(n, name, compareNames)
	return found
}

// Holds reports whether all of o are in the set.
func (n Names) Holds(o Names) bool {
	return !slices.ContainsFunc(o, func(name string) bool { return !n.Has(name) })
}

// Equal reports whether both sets have the same members.
func (n Names) Equal(o Names) bool { return len(n) == len(o) && n.Holds(o) }

// With is the set and more names.
func (n Names) With(names ...string) Names {
	all := slices.Clone(n)
	for _, name := range names {
		if at, found := slices.BinarySearchFunc(all, name, compareNames); !found && name != "" {
			all = slices.Insert(all, at, name)
		}
	}
	return all
}

// Without returns the set minus some names.
func (n Names) Without(o ...string) Names {
	out := NamesOf(o...)
	return slices.DeleteFunc(slices.Clone(n), out.Has)
}

// Both are the names that are in n and in o.
func (n Names) Both(o Names) Names {
	return slices.DeleteFunc(slices.Clone(n), func(name string) bool { return !o.Has(name) })
}
