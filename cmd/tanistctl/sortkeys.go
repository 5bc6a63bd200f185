package main

import (
	"cmp"
	"slices"

	"go.yaml.in/yaml/v3"
)

// sortKeys sorts the keys of all mappings, as patronictl does, so that a diff does not depend on
// the order in which they were written.
func sortKeys(n *yaml.Node) {
	if n.Kind == yaml.MappingNode {
		pairs := slices.Collect(slices.Chunk(n.Content, 2))
		slices.SortStableFunc(pairs, func(a, b []*yaml.Node) int { return cmp.Compare(a[0].Value, b[0].Value) })
		n.Content = slices.Concat(pairs...)
	}
	for _, c := range n.Content {
		sortKeys(c)
	}
}
