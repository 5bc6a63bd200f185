//go:build linux

// Package footprint measures what an idle cluster of three nodes costs, and how long it takes to
// start.
//
//	go run ./bench footprint [-idle 10m] [-patroni DIR] [-json out.jsonl]
//
// For the leader and for a standby it reports the agent's resident and proportional memory (RSS and
// PSS, from /proc/PID/smaps_rollup), the PSS including the guard and its spare, CPU seconds per
// minute, and store requests per minute. Memory that the three agents share counts proportionally
// for each. Each agent uses its own etcd member, so the members' counters show which agent sent a
// request.
//
// It also reports the size of the stripped agent, the time from an agent's start to its first REST
// response, the time from three empty nodes to three streaming members, and the wall time of
// `tanistctl list`. Missed goals are marked MISSED. The exit code only says whether everything
// could be measured. With -patroni DIR, Patroni is measured instead.
package footprint

import (
	"context"
	"errors"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/harness/jsonl"
)

// figure is one line of the result.
type figure struct {
	Name   string  `json:"name"`
	Value  float64 `json:"value"`
	Unit   string  `json:"unit"`
	Goal   float64 `json:"goal,omitempty"` // 0 if there is none
	Detail string  `json:"detail,omitempty"`
}

func (f figure) missesGoal() bool { return f.Goal > 0 && f.Value > f.Goal }

// Run runs the benchmark with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	flags := cli.NewFlagSet("footprint", errOut)
	idle := flags.Duration("idle", 10*time.Minute,
		"how long the cluster idles before memory, CPU and requests are taken")
	rows := flags.String("json", "", "file for the figures, one JSON object per line")
	repeat := flags.Int("n", 5, "repetitions of what is timed")
	var pgBin, patroni string
	harness.PatroniVar(flags, &patroni)
	harness.PGBinVar(flags, &pgBin)
	if err := cli.Parse(flags, args); err != nil {
		return err
	}
	env, err := harness.Prepare(ctx, pgBin)
	if err != nil {
		return err
	}
	defer env.Close()
	if err := env.UsePatroni(patroni); err != nil {
		return err
	}
	m := &meter{env: env, isPatroni: patroni != "", idle: *idle, repetitions: max(1, *repeat), errOut: errOut}
	err = m.measureAll(ctx)
	printFigures(out, m.figures)
	if err == nil {
		err = writeFigures(*rows, m.figures)
	}
	return err
}

func printFigures(out io.Writer, figures []figure) {
	tw := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tw, "what\tvalue\tgoal\t\t")
	for _, f := range figures {
		goal, mark := "", ""
		if f.Goal > 0 {
			goal = fmt.Sprintf("%.3g %s", f.Goal, f.Unit)
		}
		if f.missesGoal() {
			mark = "MISSED"
		}
		fmt.Fprintf(tw, "%s\t%.3g %s\t%s\t%s\t%s\n", f.Name, f.Value, f.Unit, goal, mark, f.Detail)
	}
	_ = tw.Flush()
}

func writeFigures(file string, figures []figure) error {
	rows, err := jsonl.Create(file, io.Discard)
	if err != nil {
		return err
	}
	for _, f := range figures {
		if err := rows.Encode(f); err != nil {
			return errors.Join(err, rows.Close())
		}
	}
	return rows.Close()
}
