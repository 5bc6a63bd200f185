//go:build linux

package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
)

// Matrix plays each of the chosen cells once. A cluster serves several cells, because the judge
// proves that it has healed. The process must be isolated as for a [Soak].
type Matrix struct {
	Machine setups.Machine // its Report gets a line for each cell, and the summary
	Tools   []string       // directories with other versions of pgbackrest and haproxy
	Seed    uint64
	// Dir holds the evidence of failures, and the journal from which an interrupted run resumes.
	Dir       string
	Selection Selection
	Parallel  int // how many clusters run at once
	// Surroundings are added to those of each cell, such as a version or a store.
	Surroundings []string
	// Again repeats the cells that have failed, as after a fix of the harness. It also repeats the
	// skipped ones, because some calls come only with the right timing.
	Again bool
}

// PrintCells lists the chosen cells.
func (x Matrix) PrintCells(out io.Writer) error {
	cells, err := x.Selection.choose(allCells(), x.Seed)
	for _, next := range cells {
		fmt.Fprintln(out, next.name)
	}
	return err
}

// Run plays the cells that the journal does not have yet, and prints a summary. It returns how
// many of the chosen cells have failed. An error means that the run could not go on.
func (x Matrix) Run(ctx context.Context) (failures int, err error) {
	cells, err := x.Selection.choose(allCells(), x.Seed)
	if err := cmp.Or(err, os.MkdirAll(x.Dir, 0o755)); err != nil {
		return 0, err
	}
	j, err := openCellJournal(x.Dir, x.Machine.Report)
	if err != nil {
		return 0, err
	}
	due := j.filter(cells, func(r *Round) bool { return r == nil || x.Again && !r.hasPassed() })
	fmt.Fprintf(x.Machine.Report, "%d of %d cells are left to play. The journal is in %s.\n",
		len(due), len(cells), x.Dir)
	if err = x.playCells(ctx, j, due, max(x.Parallel, 1)); err == nil {
		err = x.playCells(ctx, j, j.filter(cells, (*Round).deservesIdleMachine), 1)
	}
	return j.printSummary(cells), err
}

func (x Matrix) playCells(ctx context.Context, j *cellJournal, cells []cell, parallel int) error {
	clusters, ctx := errgroup.WithContext(ctx)
	clusters.SetLimit(parallel)
	for _, batch := range batches(cells) {
		clusters.Go(func() (err error) {
			for len(batch) > 0 && err == nil && ctx.Err() == nil {
				batch, err = x.playOnOneCluster(ctx, j, batch, parallel == 1)
			}
			return cmp.Or(err, context.Cause(ctx))
		})
	}
	return clusters.Wait()
}

// playOnOneCluster stops after a failure, and returns the cells that are left. If the cluster does
// not come up, that is the failure of the first cell.
func (x Matrix) playOnOneCluster(
	ctx context.Context, j *cellJournal, batch []cell, isAlone bool,
) (left []cell, err error) {
	random := rand.New(rand.NewPCG(x.Seed, uint64(crc32.ChecksumIEEE([]byte(batch[0].name)))))
	surroundings := withStore(batch[0].surroundings, x.Surroundings, random)
	if earlier := j.last(batch[0].name); earlier != nil && earlier.Failure != nil {
		// A repetition proves nothing on another version or store.
		surroundings, batch, left = earlier.Surroundings, batch[:1], batch[1:]
	}
	c, err := Soak{Machine: x.Machine, Tools: x.Tools, Surroundings: surroundings}.newCluster(random)
	if err != nil {
		return nil, fmt.Errorf("choose a cluster for %s: %w", batch[0].name, err)
	}
	defer func() { err = errors.Join(err, c.destroy()) }()
	if err := c.buildHosts(ctx); err != nil {
		return nil, fmt.Errorf("build the hosts: %w", err)
	}
	r := c.playRound(ctx, creation, nil)
	for i, next := range batch {
		if r.Failure == nil {
			r = c.playRound(ctx, next.soakOperation, nil)
		}
		r.Operation, r.Alone = next.name, isAlone
		if err := j.record(ctx, c, r); err != nil || r.Failure != nil {
			return slices.Concat(batch[i+1:], left), err
		}
	}
	return left, nil
}

// withStore joins the surroundings of a cell and those that are wanted for all. They get one store:
// the cell's own, or the wanted one, or a drawn one.
func withStore(own, wanted []string, random *rand.Rand) []string {
	isStore := func(name string) bool { return named(storeSurroundings(), name) != nil }
	names := slices.Concat(own, wanted, []string{drawStore(random)})
	store := names[slices.IndexFunc(names, isStore)]
	return append(slices.DeleteFunc(names, isStore), store)
}

// replayCell is the command that plays a failed cell again.
func replayCell(r Round) string {
	return fmt.Sprintf("make matrix CELLS='^%s$$' SURROUNDINGS=%s BENCH=-again", r.Operation,
		strings.Join(r.Surroundings, ","))
}
