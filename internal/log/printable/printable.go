// Package printable keeps untrusted text, such as the names and states of members, from controlling
// a terminal or forging lines.
package printable

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Line escapes each unprintable character of text (\u000a, \u001b), so that text stays on one line.
// It keeps joiners, which some scripts need.
func Line(text string) string { return escape(text, "") }

func escape(text, keep string) string {
	harmless := func(c rune) bool {
		isJoiner := c == '\u200c' || c == '\u200d'
		return unicode.IsGraphic(c) || isJoiner || c == utf8.RuneError || strings.ContainsRune(keep, c)
	}
	if !strings.ContainsFunc(text, func(c rune) bool { return !harmless(c) }) {
		return text
	}
	var b strings.Builder
	for _, c := range text {
		if harmless(c) {
			b.WriteRune(c)
		} else if c > 0xffff {
			fmt.Fprintf(&b, `\U%08x`, c)
		} else {
			fmt.Fprintf(&b, `\u%04x`, c)
		}
	}
	return b.String()
}

// Writer escapes all unprintable characters except line ends and tabs, and writes the result to w.
// Each call of Write must get whole characters.
func Writer(w io.Writer) io.Writer { return writer{w} }

type writer struct{ w io.Writer }

// Write implements io.Writer.
func (w writer) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.w, escape(string(p), "\n\t")); err != nil {
		return 0, err
	}
	return len(p), nil
}
