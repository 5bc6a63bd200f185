package keyfindings

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/nodeapi"
)

// similarPlaces reports sites that are probably one site with two spellings. It does the same for
// the values of the tag that synchronous_per names.
func similarPlaces(c *dcs.Cluster, s *nodeapi.SyncSettings) []finding.Finding {
	sites, tagged := map[string][]string{}, map[string][]string{}
	for i := range c.Members {
		m := &c.Members[i]
		if m.Data.Site != "" {
			sites[m.Data.Site] = append(sites[m.Data.Site], m.Name)
		}
		if value := m.Data.Tags[s.Per]; value != nil && s.On() && !s.CrossSite.UsesSites() {
			tagged[fmt.Sprint(value)] = append(tagged[fmt.Sprint(value)], m.Name)
		}
	}
	isGuarantee := s.On() && s.CrossSite.Restricts()
	return append(similarPairs("site", sites, isGuarantee), similarPairs("tag "+s.Per, tagged, false)...)
}

// similarPairs compares the keys of members, which are values of the setting what.
func similarPairs(what string, members map[string][]string, isGuarantee bool) (all []finding.Finding) {
	if len(members) < 2 {
		return nil
	}
	names := slices.Sorted(maps.Keys(members))
	for n, a := range names {
		for _, b := range names[n+1:] {
			isSame := SameSite(a, b)
			if !isSame && !isTypo(a, b) {
				continue
			}
			f := finding.Newf(finding.SiteNamesSimilar, "",
				"the %s is %q on %s, but %q on %s: these nearly equal names count as two locations",
				what, a, strings.Join(members[a], ", "), b, strings.Join(members[b], ", "))
			if !isSame {
				f.Severity = finding.Info // they may be two places, and the finding cannot be turned off
			} else if isGuarantee {
				f.Severity = finding.Critical
			}
			all = append(all, f)
		}
	}
	return all
}

// SameSite reports whether two names of sites differ at most in case, punctuation and leading
// zeros, like dc-01 and DC1. The choice of synchronous standbys compares names exactly.
func SameSite(a, b string) bool {
	return a == b || a != "" && b != "" && slices.Equal(wordsAndNumbers(a), wordsAndNumbers(b))
}

var lettersOrDigits = regexp.MustCompile(`[\pL\pM]+|\pN+`)

// wordsAndNumbers splits a name into its numbers and the letters between them.
func wordsAndNumbers(name string) (parts []string) {
	followsLetters := false
	for _, part := range lettersOrDigits.FindAllString(strings.ToLower(name), -1) {
		isNumber := unicode.IsNumber([]rune(part)[0])
		switch {
		case isNumber:
			parts = append(parts, strings.TrimLeft(part, "0"))
		case followsLetters:
			parts[len(parts)-1] += part
		default:
			parts = append(parts, part)
		}
		followsLetters = !isNumber
	}
	return parts
}

// isTypo reports whether one slip inside a long word turns a into b. Names that differ in a digit,
// or at an end of a word, are usually different on purpose: dc1 and dc2, zonea and zoneb.
func isTypo(a, b string) bool {
	const minWordLength = 5
	x, y := []rune(strings.ToLower(a)), []rune(strings.ToLower(b))
	if len(x) < len(y) {
		x, y = y, x
	}
	at := 0 // the first difference
	for at < len(y) && x[at] == y[at] {
		at++
	}
	start, end := at, at
	for start > 0 && unicode.IsLetter(x[start-1]) {
		start--
	}
	for end < len(x) && unicode.IsLetter(x[end]) {
		end++
	}
	if end-start < minWordLength || at == start || at == end {
		return false
	}
	isInserted := slices.Equal(x[at+1:], y[at:])
	if isLast := at == end-1; isLast || len(x) != len(y) {
		return isInserted && (!isLast || x[at] == x[at-1])
	}
	isSwapped := x[at] == y[at+1] && x[at+1] == y[at] && slices.Equal(x[at+2:], y[at+2:])
	return isSwapped || slices.Equal(x[at+1:], y[at+1:])
}
