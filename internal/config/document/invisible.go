package document

import (
	"fmt"
	"strings"
	"unicode"
)

// invisibleNames are the common names of characters that editors, spreadsheets and chat programs
// insert.
var invisibleNames = map[rune]string{
	'\t':     "a tab",
	'\n':     "a line feed",
	'\r':     "a carriage return",
	'\u00a0': "a no-break space",
	'\u00ad': "a soft hyphen",
	'\u200b': "a zero-width space",
	'\u200e': "a left-to-right mark",
	'\u200f': "a right-to-left mark",
	'\u202f': "a narrow no-break space",
	'\u2060': "a word joiner",
	'\u3000': "an ideographic space",
	'\ufeff': "a byte-order mark",
}

// Blanks are ignored around an address. They often come from env files saved on Windows.
const Blanks = " \t\r\n"

// invisibleLetters are letters and symbols that render as nothing.
const invisibleLetters = "\u034f\u115f\u1160\u2800\u3164\uffa0"

// DescribeInvisible names the first character of text that is invisible or looks like a plain
// space. It is empty if there is none. Such a character makes two different names look the same.
func DescribeInvisible(text string) string {
	previous := rune(0)
	for _, c := range text {
		isJoiner := c == '\u200c' || c == '\u200d' || unicode.Is(unicode.Variation_Selector, c)
		isUnprintable := !unicode.IsGraphic(c) && !unicode.Is(unicode.Co, c)
		switch {
		case isJoiner && previous > unicode.MaxLatin1:
			// Persian, Indic scripts, rare Han characters and emoji need joiners.
		case isJoiner, strings.ContainsRune(invisibleLetters, c), c != ' ' && (unicode.IsSpace(c) || isUnprintable):
			if name := invisibleNames[c]; name != "" {
				return fmt.Sprintf("%s (U+%04X)", name, c)
			}
			return fmt.Sprintf("the invisible character U+%04X", c)
		}
		previous = c
	}
	return ""
}
