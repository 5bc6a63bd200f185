package main

import (
	"os"
	"regexp"
	"slices"
	"testing"
)

// The conditions in the guide are the assumptions of the claims, each of them once.
func TestPagesHaveTheSameAssumptions(t *testing.T) {
	numbers := func(page, pattern string) (all []string) {
		text, err := os.ReadFile("../../docs/" + page)
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
			all = append(all, regexp.MustCompile(`A\d+`).FindAllString(string(found[1]), -1)...)
		}
		slices.Sort(all)
		return all
	}
	defined := numbers("internals/claims.md", `(?m)^\*\*(A\d+)\. `)
	listed := numbers("guarantees.md", `(?m)^\|[^|]*\((A[A\d, ]+)\)\. \|`)
	if len(defined) == 0 || !slices.Equal(defined, listed) {
		t.Errorf("claims.md defines %v, and guarantees.md lists %v", defined, listed)
	}
}
