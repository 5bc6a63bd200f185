//go:build linux

package soak

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"regexp"
	"slices"
)

// cell is a round that a matrix plays. Its name is a path that begins with its group.
type cell struct {
	soakOperation
	// surroundings are those that its cluster must have. The version of PostgreSQL and the store
	// rotate, unless they are named here.
	surroundings []string
	// endsCluster says that no other cell can follow on its cluster.
	endsCluster bool
}

func newCell(name string, play action, surroundings ...string) cell {
	return cell{soakOperation: operation(name, "", 1, play), surroundings: surroundings}
}

// allCells lists the groups in the order in which they are played.
func allCells() []cell {
	return slices.Concat(stateCells(), callCells(), harmCells(), ruleCells(), storeCells())
}

// Selection chooses cells. Its zero value chooses all.
type Selection struct {
	Pattern *regexp.Regexp // matches a part of the name; nil matches all
	// Share and Shares choose part Share of Shares equal parts, counted from 1. A cell's part
	// depends only on its name, so a new cell moves no other.
	Share, Shares int
	Sample        int // if positive, that many of the chosen cells are drawn
}

func (s Selection) choose(cells []cell, seed uint64) ([]cell, error) {
	cells = slices.DeleteFunc(slices.Clone(cells), func(x cell) bool {
		return s.Pattern != nil && !s.Pattern.MatchString(x.name) ||
			s.Shares > 0 && int(crc32.ChecksumIEEE([]byte(x.name))%uint32(s.Shares)) != s.Share-1
	})
	if len(cells) == 0 {
		return nil, fmt.Errorf("no cell is chosen (hint: -list names all %d)", len(allCells()))
	}
	if s.Sample <= 0 || s.Sample >= len(cells) {
		return cells, nil
	}
	var drawn []cell
	for _, i := range slices.Sorted(slices.Values(rand.New(rand.NewPCG(seed, 0)).Perm(len(cells))[:s.Sample])) {
		drawn = append(drawn, cells[i])
	}
	return drawn, nil
}

// cellsPerCluster makes the creation of clusters a small part of the time, and still lets each
// state meet more than one version and store.
const cellsPerCluster = 8

// batches puts together the cells that one cluster can play.
func batches(cells []cell) (all [][]cell) {
	for _, x := range cells {
		i := slices.IndexFunc(all, func(b []cell) bool {
			return len(b) < cellsPerCluster && !b[len(b)-1].endsCluster &&
				slices.Equal(b[0].surroundings, x.surroundings)
		})
		if i < 0 {
			i, all = len(all), append(all, nil)
		}
		all[i] = append(all[i], x)
	}
	return all
}
