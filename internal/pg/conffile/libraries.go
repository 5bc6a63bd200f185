package conffile

import (
	"regexp"
	"strings"
)

const listSpace = " \t\n\r\f"

// listItem matches one name at the start of a list, and the comma or the end that follows it.
var listItem = regexp.MustCompile(`^\s*(?:"((?:[^"]|"")*)"|([^\s",][^,]*))\s*(,|$)`)

// Libraries returns the names in a setting such as shared_preload_libraries, as PostgreSQL's
// SplitDirectoriesString finds them. Double quotes make one name of anything, also of "a,b" or of
// nothing. A list with a syntax error has no names: the server logs that, and loads none of them.
func Libraries(list string) (names []string) {
	for {
		item := listItem.FindStringSubmatch(list)
		if item == nil {
			return nil
		}
		names = append(names, strings.ReplaceAll(item[1], `""`, `"`)+strings.TrimRight(item[2], listSpace))
		if item[3] == "" {
			return names
		}
		list = list[len(item[0]):]
	}
}
