package document

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Where is the location that a message refers to.
type Where struct {
	Source string // the file as it was named, "environment", or "dynamic configuration"
	Line   int    // counted from 1; 0 if the source has no lines
	Key    string // dotted path, list items as name[0]; the variable's name for the environment
}

// Error is one problem. Load and Validate join all of them, so that one run shows the whole list.
type Error struct {
	Where
	What string
	Hint string // how to fix it; empty if What is enough
}

// Error is "FILE:LINE: key: what is wrong; hint".
func (e *Error) Error() string { return formatMessage(e.Where, e.What, e.Hint) }

// Warning is a problem that does not stop the agent, such as an unknown key or a setting without
// effect.
type Warning struct {
	Where
	What string
	Hint string
	// Ignored says that something that the user has written is not in force. Other warnings are
	// advice, or about what stock files have.
	Ignored bool
	// UnknownVariable says that Key is a variable that may be meant for another program.
	UnknownVariable bool
}

// String is "FILE:LINE: key: what; hint".
func (w Warning) String() string { return formatMessage(w.Where, w.What, w.Hint) }

func formatMessage(w Where, what, hint string) string {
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

// SortByLocation sorts messages by source and line, so that a file can be corrected from top to
// bottom.
func SortByLocation[M any](list []M, where func(M) Where) []M {
	slices.SortStableFunc(list, func(a, b M) int {
		x, y := where(a), where(b)
		return cmp.Or(cmp.Compare(x.Source, y.Source), cmp.Compare(x.Line, y.Line))
	})
	return list
}

// JoinProblems joins the problems into one error, in the order of the document.
func JoinProblems(problems []Error) error {
	problems = SortByLocation(problems, func(p Error) Where { return p.Where })
	errs := make([]error, len(problems))
	for i := range problems {
		errs[i] = &problems[i]
	}
	return errors.Join(errs...)
}

// Errors lists the parts of joined errors, so that each can be printed on a line of its own. An
// error that adds words of its own to its causes stays whole.
func Errors(errs ...error) (all []error) {
	for _, err := range errs {
		list, ok := err.(interface{ Unwrap() []error })
		if ok && err.Error() == fmt.Sprint(errors.Join(list.Unwrap()...)) {
			all = append(all, Errors(list.Unwrap()...)...)
		} else if err != nil {
			all = append(all, err)
		}
	}
	return all
}
