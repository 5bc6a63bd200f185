package document

import (
	"fmt"
	"strings"
	"unicode"
)

// unseenNames are characters that editors, spreadsheets and chat programs slip in, as people call
// them.
var unseenNames = map[rune]string{
	'\t': "a tab", '\n': "a line feed", '\r': "a carriage return", '\u00a0': "a no-break space", '\u00ad': "a soft hyphen", '\u200b': "a zero-width space",
	'\u200e': "a left-to-right mark", '\u200f': "a right-to-left mark", '\u202f': "a narrow no-break space", '\u2060': "a word joiner",
	'\u3000': "an ideographic space", '\ufeff': "a byte-order mark",
}

// Blanks around an address mean nothing, and come with env files that Windows has saved.
const Blanks = " \t\r\n"

// unseenLetters are letters and signs that show nothing.
const unseenLetters = "\u034f\u115f\u1160\u2800\u3164\uffa0"

// Unseen names the first character of text that is invisible or that looks like a plain space, ""
// if there is none. Two names that differ in one are two names, and look the same.
func Unseen(text string) string {
	previous := rune(0)
	for _, c := range text {
		joins := c == '\u200c' || c == '\u200d' || unicode.Is(unicode.Variation_Selector, c)
		switch {
		case joins && previous > unicode.MaxLatin1:
			// a part of how Persian, the scripts of India, rare Han characters and emoji are
			// written
		case joins, strings.ContainsRune(unseenLetters, c), c != ' ' && (unicode.IsSpace(c) || !unicode.IsGraphic(c) && !unicode.Is(unicode.Co, c)):
			if name := unseenNames[c]; name != "" {
				return fmt.Sprintf("%s (U+%04X)", name, c)
			}
			return fmt.Sprintf("the invisible character U+%04X", c)
		}
		previous = c
	}
	return ""
}
