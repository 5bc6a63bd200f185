package document

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
)

// Where is the place that a message speaks of.
type Where struct {
	Source string // the file as it was named, "environment", or "dynamic configuration"
	Line   int    // counted from 1; 0: the source has no lines
	Key    string // dotted path, list items as name[0]; the variable's name for the environment
}

// Error is one thing that is wrong. Load and Validate join all of them, so that one run shows the
// whole list.
type Error struct {
	Where
	What string
	Hint string // what to do about it; "" if What says it
}

// Error is "FILE:LINE: key: what is wrong; hint".
func (e *Error) Error() string { return message(e.Where, e.What, e.Hint) }

// Warning is something that an operator should know and that stops nothing: an unknown key, a
// setting without effect.
type Warning struct {
	Where
	What string
	Hint string
}

// String is "FILE:LINE: key: what; hint".
func (w Warning) String() string { return message(w.Where, w.What, w.Hint) }

func message(w Where, what, hint string) string {
	var b strings.Builder
	if w.Source != "" {
		b.WriteString(w.Source)
		if w.Line > 0 {
			b.WriteByte(':')
			b.WriteString(strconv.Itoa(w.Line))
		}
		b.WriteString(": ")
	}
	if w.Key != "" {
		b.WriteString(w.Key)
		b.WriteString(": ")
	}
	b.WriteString(what)
	if hint != "" {
		b.WriteString("; ")
		b.WriteString(hint)
	}
	return b.String()
}

// InOrder sorts messages by source and line, so that a file can be corrected from top to bottom.
func InOrder[M any](list []M, where func(M) Where) []M {
	slices.SortStableFunc(list, func(a, b M) int {
		x, y := where(a), where(b)
		return cmp.Or(cmp.Compare(x.Source, y.Source), cmp.Compare(x.Line, y.Line))
	})
	return list
}

// JoinProblems makes one error of all, in the order of the document.
func JoinProblems(problems []Error) error {
	problems = InOrder(problems, func(p Error) Where { return p.Where })
	errs := make([]error, len(problems))
	for i := range problems {
		errs[i] = &problems[i]
	}
	return errors.Join(errs...)
}

// Errors lists the parts of joined errors, so that each can be printed on a line of its own.
func Errors(errs ...error) (all []error) {
	for _, err := range errs {
		var list interface{ Unwrap() []error }
		if errors.As(err, &list) {
			all = append(all, list.Unwrap()...)
		} else if err != nil {
			all = append(all, err)
		}
	}
	return all
}
