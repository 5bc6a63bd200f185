// Package printable keeps text that comes from elsewhere, names and states of members for one, from
// acting on a terminal or forging lines.
package printable

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Line writes each character of text that is not to be seen as an escape (\u000a, \u001b), so that
// text stays on its line. Joiners, which some scripts need, stay.
func Line(text string) string { return escape(text, "") }

func escape(text, keep string) string {
	harmless := func(c rune) bool {
		return unicode.IsGraphic(c) || c == '\u200c' || c == '\u200d' || c == utf8.RuneError || strings.ContainsRune(keep, c)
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

// Writer passes text on to w, in which only line ends and tabs still act. Each call of Write gets
// whole characters.
func Writer(w io.Writer) io.Writer { return writer{w} }

type writer struct{ w io.Writer }

// Write implements io.Writer.
func (w writer) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.w, escape(string(p), "\n\t")); err != nil {
		return 0, err
	}
	return len(p), nil
}
