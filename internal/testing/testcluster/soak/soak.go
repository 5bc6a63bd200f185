//go:build linux

package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
)

// Soak lets one cluster from init and join grow old. After a failure it saves the evidence, and
// continues with a new cluster in other surroundings. The process must be isolated as
// [harness.Isolated] describes.
type Soak struct {
	Machine setups.Machine // its Report gets a line for each round, and the summary
	Tools   []string       // directories with other versions of pgbackrest and haproxy
	Seed    uint64
	Length  time.Duration
	// Dir holds the evidence of failures, and the journal from which an interrupted soak resumes.
	Dir         string
	Aging, Calm bool // which of the two clusters run

	Rounds       []string // each OPERATION or OPERATION+FAULT; if empty, they are drawn
	Surroundings []string // if empty, they are drawn
}

// Round is a line of a journal. In a soak, the creation of a cluster is a round too.
type Round struct {
	Began        time.Time       `json:"began"`
	Took         time.Duration   `json:"took"`
	Age          time.Duration   `json:"age"` // of the cluster, at the end
	Surroundings []string        `json:"surroundings"`
	Operation    string          `json:"operation"`
	Skipped      string          `json:"skipped,omitempty"` // why the operation could not be played
	Fault        string          `json:"fault,omitempty"`
	Overlapped   bool            `json:"overlapped,omitempty"` // a step was running when the fault struck
	Counts       map[string]int  `json:"counts,omitempty"`     // of chores, checks and remedies
	Rules        []ha.RuleID     `json:"rules,omitempty"`      // that have fired on any host
	Usage        usage           `json:"usage,omitempty"`
	Stall        time.Duration   `json:"stall"`            // the longest one of the real machine
	Load         int             `json:"load"`             // its highest load average per CPU
	Outage       time.Duration   `json:"outage,omitempty"` // of a cell, less the waits that were excused
	Alone        bool            `json:"alone,omitempty"`  // no other cluster of the matrix ran beside the cell
	Failure      *setups.Failure `json:"failure,omitempty"`
	Evidence     string          `json:"evidence,omitempty"`
}

// Run plays what the journal does not have yet, and prints a summary. It returns the number of
// failures in the journal. An error means that the soak could not go on.
func (k Soak) Run(ctx context.Context) (failures int, err error) {
	if err := errors.Join(k.checkNames(), os.MkdirAll(k.Dir, 0o755)); err != nil {
		return 0, err
	}
	aging, errAging := k.openJournal("aging")
	calm, errCalm := k.openJournal("calm")
	if err := errors.Join(errAging, errCalm); err != nil {
		return 0, err
	}
	fmt.Fprintf(k.Machine.Report, "The journals are in %s.\n", k.Dir)
	var clusters sync.WaitGroup
	if k.Calm {
		clusters.Go(func() { errCalm = k.playClusters(ctx, calm, k.stayCalm) })
	}
	if k.Aging {
		errAging = k.playClusters(ctx, aging, k.growOld)
	}
	clusters.Wait()
	if k.Aging && errAging == nil && len(k.Rounds) > 0 {
		errAging = checkAnyPlayed(aging.rounds)
	}
	return aging.printSummary() + calm.printSummary(), errors.Join(errAging, errCalm)
}

// checkAnyPlayed keeps a soak from passing if it has skipped each round that it was asked for.
func checkAnyPlayed(rounds []Round) error {
	if slices.ContainsFunc(rounds, func(r Round) bool { return r.Operation != creation.name && r.Skipped == "" }) {
		return nil
	}
	return errors.New("all rounds were skipped (hint: choose SURROUNDINGS that have what they need)")
}

// life plays rounds on a cluster until one fails, or the soak is over.
type life func(context.Context, *cluster, *journal) error

// errRoundFailed ends the life of a cluster. The journal has the failure.
var errRoundFailed = errors.New("a round has failed")

// maxFailedStarts ends a soak in which no cluster comes up.
const maxFailedStarts = 8

func (k Soak) playClusters(ctx context.Context, j *journal, live life) error {
	for failedStarts := 0; !k.isOver(j); {
		before := j.operations()
		if err := k.playCluster(ctx, j, live); !errors.Is(err, errRoundFailed) {
			return err
		}
		if j.operations() > before {
			failedStarts = 0
		} else if failedStarts++; failedStarts == maxFailedStarts || len(k.Surroundings) > 0 {
			return errors.New("no cluster comes up")
		}
	}
	return nil
}

func (k Soak) playCluster(ctx context.Context, j *journal, live life) (err error) {
	c, err := k.newCluster(rand.New(rand.NewPCG(k.Seed, uint64(len(j.rounds)))))
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(c.destroy(), err) }()
	if err := c.buildHosts(ctx); err != nil {
		return fmt.Errorf("build the hosts: %w", err)
	}
	if err := j.play(ctx, c, creation, nil); err != nil {
		return err
	}
	return live(ctx, c, j)
}

func (k Soak) growOld(ctx context.Context, c *cluster, j *journal) (err error) {
	for err == nil && !k.isOver(j) {
		o, f := k.plannedRound(j.operations())
		err = j.play(ctx, c, o, f)
	}
	return err
}

// stayCalm restarts no agent between the two counts of the goroutines, as restarts hide leaks. For
// the same reason it keeps its cluster after a failure, unless the next round fails too.
func (k Soak) stayCalm(ctx context.Context, c *cluster, j *journal) error {
	err := j.play(ctx, c, goroutineCount, nil)
	for err == nil && !k.isOver(j) {
		if err = j.play(ctx, c, calmMinute, nil); errors.Is(err, errRoundFailed) {
			err = j.play(ctx, c, calmMinute, nil)
		}
	}
	if err != nil {
		return err
	}
	return j.play(ctx, c, goroutineCount, nil)
}

func (k Soak) isOver(j *journal) bool {
	if len(k.Rounds) > 0 {
		return j.operations() >= len(k.Rounds)
	}
	return timeOf(j.rounds) >= k.Length
}
