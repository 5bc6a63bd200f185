package released

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Parse reads an API as Format writes it.
func Parse(text string) API {
	a := API{}
	for line := range strings.Lines(text) {
		if name, shape, ok := strings.Cut(strings.TrimSpace(line), " "); ok && name != "#" {
			a[name] = Entry{Shape: shape}
		}
	}
	return a
}

// Format writes one line for each name.
func (a API) Format() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(a)) {
		fmt.Fprintln(&b, name, a[name].Shape)
	}
	return b.String()
}
