package hinted

// Shorten cuts the middle out of a message that has more than most characters. The end stays,
// because it says what to do. A long hint is kept whole, unless it has more than most characters
// too.
func Shorten(message string, most int) string {
	if len(message) <= most {
		return message
	}
	letters := []rune(message)
	reason, _ := Split(message)
	head := most * 2 / 3
	tail := min(max(most-head, len(letters)-len([]rune(reason))), most)
	if head+tail >= len(letters) {
		return message
	}
	return string(letters[:head]) + " … (explain has the rest) … " + string(letters[len(letters)-tail:])
}
