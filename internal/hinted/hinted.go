// Package hinted attaches advice for the operator to errors, and finds it again.
package hinted

import (
	"errors"
	"strings"
)

// Error is an error that can carry advice.
type Error interface {
	error
	Hint() string
}

// Wrap returns err with a hint, which is not part of its message.
func Wrap(err error, hint string) error { return &hintedError{err, hint} }

type hintedError struct {
	error
	hint string
}

func (e *hintedError) Unwrap() error { return e.error }
func (e *hintedError) Hint() string  { return e.hint }

// Hint returns the hint of the outermost error in err's tree that has a method Hint, or "".
func Hint(err error) string {
	if advice, ok := errors.AsType[Error](err); ok {
		return advice.Hint()
	}
	return ""
}

// Split separates "(hint: ...)" from the end of a message. Hints have that form in the DCS and in
// REST responses. A hint in the middle of a message stays there.
func Split(message string) (reason, hint string) {
	if reason, rest, ok := strings.Cut(message, " (hint: "); ok && closesAtEnd(rest) {
		return reason, rest[:len(rest)-1]
	}
	return message, ""
}

// closesAtEnd reports whether the last byte of text closes a parenthesis that was opened before it.
func closesAtEnd(text string) bool {
	depth := 1
	for i := range len(text) {
		switch text[i] {
		case '(':
			depth++
		case ')':
			if depth--; depth == 0 {
				return i == len(text)-1
			}
		}
	}
	return false
}
