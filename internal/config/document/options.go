package document

import (
	"fmt"
	"slices"
	"strings"
)

// optionProblem is an item of an option list that cannot be used.
type optionProblem struct {
	Path       []string
	What, Hint string
}

// ReadOptions reads the options of a program: a list of "flag" and {name: value}, or a mapping. The
// result has the form --flag, --name=value; forbidden names are left out and reported.
func ReadOptions(s *Section, key string, forbidden []string) ([]string, []optionProblem) {
	var out []string
	var problems []optionProblem
	problem := func(path []string, what, hint string) { problems = append(problems, optionProblem{path, what, hint}) }
	add := func(path []string, name string, value any, flag bool) {
		name = strings.TrimLeft(name, "-")
		bare, inline, _ := strings.Cut(name, "=")
		switch {
		case slices.Contains(forbidden, bare):
			problem(path, "the option "+bare+" is not allowed", "the agent sets it itself")
		case flag:
			out = append(out, "--"+name)
		case inline != "":
			problem(path, fmt.Sprintf("%q has two values", bare), "")
		default:
			text, ok := optionValue(value)
			if !ok {
				problem(path, "must be text, and is "+s.Reader.Describe(path, value), "put the value in quotes")
				return
			}
			out = append(out, "--"+name+"="+text)
		}
	}
	path := s.At(key)
	switch v := s.Get(key).(type) {
	case nil:
	case map[string]any:
		for _, name := range s.Reader.Tree.Ordered(path, v) {
			add(append(slices.Clone(path), name), name, v[name], v[name] == nil || v[name] == true)
		}
	case []any:
		for i, e := range v {
			at := append(slices.Clone(path), Item(i))
			switch e := e.(type) {
			case string:
				add(at, e, nil, true)
			case map[string]any:
				names := SortedKeys(e)
				if len(names) != 1 {
					problem(at, "has more than one key", "begin each option with its own `- `")
					continue
				}
				add(append(slices.Clone(at), names[0]), names[0], e[names[0]], false)
			default:
				problem(at, "must be an option, and is "+s.Reader.Describe(at, e), "write `- flag` or `- name: value`")
			}
		}
	default:
		problem(path, "must be a list of options, and is "+KindOf(v), "write `- flag` and `- name: value` lines")
	}
	return out, problems
}

// optionValue returns the text of a value without shell quotes.
func optionValue(v any) (string, bool) {
	switch v := v.(type) {
	case string:
		return unquote(v), true
	case int64, float64:
		return Text(v), true
	}
	return "", false
}

// unquote removes one level of POSIX shell quoting. Text with an unclosed quote stays unchanged.
func unquote(s string) string {
	var b strings.Builder
	var quote byte
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case quote == 0 && (c == '\'' || c == '"'):
			quote = c
		case quote != 0 && c == quote:
			quote = 0
		case c == '\\' && quote != '\'' && i+1 < len(s) && (quote == 0 || s[i+1] == '"' || s[i+1] == '\\'):
			i++
			b.WriteByte(s[i])
		default:
			b.WriteByte(c)
		}
	}
	if quote != 0 {
		return s
	}
	return b.String()
}
