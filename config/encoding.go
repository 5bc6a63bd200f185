package config

import (
	"bytes"
	"fmt"
	"regexp"
	"unicode/utf8"
)

// laterYAML finds the version of YAML at the head of a document. Patroni reads 1.2 as it reads 1.1,
// and the library refuses it.
var laterYAML = regexp.MustCompile(`\A((?:\x{FEFF})?(?:[ \t]*(?:#[^\n]*)?\r?\n)*%YAML[ \t]+1\.)[0-9]+`)

// readable returns data for the library, or says in which encoding it seems to be. UTF-8 and UTF-16
// with its mark are read.
func readable(data []byte) ([]byte, error) {
	if bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff")) {
		if wide := bytes.HasPrefix(data, []byte("\xff\xfe\x00\x00")); !wide {
			return data, nil
		}
	}
	data = laterYAML.ReplaceAll(data, []byte("${1}1"))
	if bytes.HasPrefix(data, []byte("\x00\x00\xfe\xff")) || bytes.IndexByte(data, 0) >= 0 {
		return nil, &Error{Where: Where{Line: 1}, What: "not UTF-8: zero bytes are between the letters, as in UTF-16 without a byte-order mark, or in UTF-32", Hint: "save the file as UTF-8"}
	}
	for at, line := 0, 1; at < len(data); {
		c, size := utf8.DecodeRune(data[at:])
		switch {
		case c == '\n':
			line++
		case c == utf8.RuneError && size == 1:
			name, tool := legacyEncoding(data)
			return nil, &Error{Where: Where{Line: line}, What: "not UTF-8: it looks like " + name, Hint: "save the file as UTF-8, or convert it: iconv -f " + tool + " -t UTF-8"}
		case c < ' ' && c != '\t' && c != '\n' && c != '\r', c == 0x7f:
			return nil, &Error{Where: Where{Line: line}, What: fmt.Sprintf("holds the control character U+%04X", c), Hint: "remove it"}
		}
		at += size
	}
	return data, nil
}

// legacyEncoding guesses the code page of a text that is not UTF-8: its name, and what iconv calls
// it.
func legacyEncoding(data []byte) (name, tool string) {
	if isShiftJIS(data) {
		return "Shift-JIS", "CP932"
	}
	var runs, high, odd, hangul, kana, low, letters int
	for i := 0; i < len(data); {
		start := i
		for i < len(data) && data[i] >= 0x80 {
			switch c := data[i]; {
			case c < 0xa0:
				low++
			case c >= 0xc0:
				letters++
			}
			if (i-start)%2 == 0 {
				switch c := data[i]; {
				case c == 0xa4 || c == 0xa5:
					kana++
				case c >= 0xb0 && c <= 0xc8:
					hangul++
				}
			}
			i++
		}
		if n := i - start; n > 0 {
			runs, high, odd = runs+1, high+n, odd+n%2
		}
		i++
	}
	pairs := high / 2
	switch {
	case odd == 0 && low == 0 && 3*kana >= pairs:
		return "EUC-JP", "EUC-JP"
	case high > 3*runs && letters == high:
		return "Windows-1251, Cyrillic", "WINDOWS-1251"
	case odd == 0 && low == 0 && 10*hangul >= 9*pairs:
		return "EUC-KR (Windows code page 949), or else GBK (936)", "CP949"
	case odd == 0 && low == 0 && high >= 2*runs:
		return "GBK (Windows code page 936)", "GBK"
	case low > 0:
		return "Windows-1252", "WINDOWS-1252"
	}
	return "Latin-1 (ISO 8859-1) or Windows-1252", "WINDOWS-1252"
}

// isShiftJIS reports whether data can be read as that, and has two of its characters of two bytes
// side by side, which other code pages hardly give.
func isShiftJIS(data []byte) bool {
	beside, previous := false, false
	for i := 0; i < len(data); i++ {
		c := data[i]
		lead := c >= 0x81 && c <= 0x9f || c >= 0xe0 && c <= 0xfc
		switch {
		case lead && i+1 < len(data) && data[i+1] >= 0x40 && data[i+1] <= 0xfc && data[i+1] != 0x7f:
			beside = beside || previous
			i++
		case c >= 0x80 && (lead || c < 0xa1 || c > 0xdf): // from a1 to df are half-width katakana
			return false
		}
		previous = lead
	}
	return beside
}
