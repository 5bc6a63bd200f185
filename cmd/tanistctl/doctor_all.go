package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/tanist-ha/tanist/cmd/internal/table"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/internal/log/printable"
	"github.com/tanist-ha/tanist/operate"
)

// allClustersFlag is not --all, which doctor has with another meaning.
const allClustersFlag = "all-clusters"

// doctorsAtOnce is how many clusters are checked at a time. Each needs a few connections.
const doctorsAtOnce = 16

// statusOrder has the worst last. Unknown says that nothing was found, so a warning is worse.
var statusOrder = []operate.Status{
	operate.StatusOK, operate.StatusUnknown, operate.StatusWarning, operate.StatusCritical,
}

func (a *app) doctorAll(ctx context.Context, format string) error {
	client, err := a.restClient()
	if err != nil {
		return err
	}
	fleet, err := a.fleet(ctx, client)
	if err != nil {
		return err
	}
	names, err := fleet.Names(ctx)
	if errors.Is(err, dcs.ErrUnavailable) && ctx.Err() == nil { // the same status as for one cluster
		reportExit(ctx, a.err, err)
		return diagnosed(operate.Status(doctor.WithoutStore(err).Status))
	}
	if err != nil {
		return err
	}
	return a.printDiagnoses(ctx, diagnoses(ctx, fleet, names), format)
}

// printDiagnoses prints a line for each as it comes, or one JSON array at the end.
func (a *app) printDiagnoses(ctx context.Context, results iter.Seq[clusterDiagnosis], format string) error {
	var all []clusterDiagnosis
	worst := -1
	for d := range results {
		if err := ctx.Err(); err != nil {
			return err
		}
		worst = max(worst, slices.Index(statusOrder, d.Status))
		if format == table.JSON {
			all = append(all, d)
		} else if _, err := fmt.Fprintln(a.out, printable.Line(d.line())); err != nil {
			return fmt.Errorf("print the result: %w", err)
		}
	}
	if worst < 0 {
		return errors.New("there is no cluster in namespace " + a.namespace())
	}
	if format == table.JSON {
		if err := a.doctorEncoder().Encode(all); err != nil {
			return fmt.Errorf("print the result: %w", err)
		}
	}
	return diagnosed(statusOrder[worst])
}

// line is the first line of doctor for that cluster.
func (d clusterDiagnosis) line() string {
	text := d.Error
	if text == "" {
		text = summary(d.Diagnosis)
	}
	return fmt.Sprintf("%s: cluster %s: %s", d.Status, d.Cluster, text)
}

// diagnoses checks several clusters at a time, and yields them in order. Names of leftover keys are
// left out.
func diagnoses(ctx context.Context, fleet *operate.Fleet, names []string) iter.Seq[clusterDiagnosis] {
	return func(yield func(clusterDiagnosis) bool) {
		var workers sync.WaitGroup
		defer workers.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel() // the remaining checks then end at once
		todo, results := make(chan int, len(names)), make([]chan clusterDiagnosis, len(names))
		for i := range names {
			results[i] = make(chan clusterDiagnosis, 1)
			todo <- i
		}
		close(todo)
		for range doctorsAtOnce {
			workers.Go(func() {
				for i := range todo {
					diagnose(ctx, fleet.Cluster(names[i]), results[i])
				}
			})
		}
		for _, result := range results {
			if d, exists := <-result; exists && !yield(d) {
				return
			}
		}
	}
}

// diagnose sends the result, unless there is no such cluster, and closes the channel.
func diagnose(ctx context.Context, c *operate.Cluster, result chan<- clusterDiagnosis) {
	defer close(result)
	d, err := c.Doctor(ctx)
	switch no, isRefusal := errors.AsType[*operate.Refusal](err); {
	case err == nil:
		result <- clusterDiagnosis{Cluster: c.Name(), Diagnosis: d}
	case !isRefusal || no.Kind != operate.UnknownCluster:
		result <- clusterDiagnosis{c.Name(), operate.Diagnosis{Status: operate.StatusUnknown}, err.Error()}
	}
}
