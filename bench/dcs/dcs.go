//go:build linux

// Package dcs measures the load that a cluster in steady state puts on its store, for each kind of
// store and at several sizes.
//
//	go run ./bench dcs [-store etcd,embedetcd] [-members 3,7,15] [-window 3m] [-json rows.jsonl]
//		[-footprint 5] [-patroni DIR]
//
// Every member is a real agent with a real PostgreSQL server (1 MB of shared buffers), at the
// default ttl 30 and loop_wait 10. Two windows are measured for each size. The idle window begins
// when the WAL has stopped growing after a checkpoint. In the other window a client commits ten
// rows a second, so every member's position keeps moving. The leader has a store server to itself,
// so the servers' own counters distinguish it from the standbys. The harness sends no requests
// during a window.
//
// Requests are what the servers received from clients: gRPC messages for etcd, HTTP requests for
// Consul, and packets, including pings, for ZooKeeper. Bytes are what the servers sent to all
// members together. etcd counts them itself. Consul and ZooKeeper do not, so a proxy in front of
// each server counts them. An embedded etcd has one member per agent, and is measured at three
// members only, because it uses the same client as etcd.
//
// On Kubernetes (-store kubernetes,kubernetes-endpoints), requests are those that the API servers
// have finished, and proxies count the bytes.
//
// Each window also gives the memory and CPU time of an agent with its helper processes, as the mean
// of all members. With -patroni DIR, Patroni is measured instead of tanist.
//
// Then the wake-up latency of each store is measured: the time from one client's request to change
// a key until the hint reaches the channel on which another client's loop waits.
//
// With -footprint, the smallest cluster also gives the memory and CPU time of the idle leader and
// of a standby, the times of a bootstrap, of tanistctl list and of an agent's start, and the size
// of the agent. `make bench` measures these on etcd.
//
// A missed goal is printed as MISSED. The exit code only says whether everything could be measured.
package dcs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/harness/jsonl"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// options of the command line.
type options struct {
	stores      []testcluster.Kind
	sizes       []int
	window      time.Duration
	wakeupCount int
	footprint   int // repetitions
	pgBin       string
	patroni     string // folder of Patroni's package; empty to measure tanist
}

func parseOptions(args []string, errOut io.Writer) (o options, rows string, err error) {
	flags := cli.NewFlagSet("dcs", errOut)
	stores := flags.String("store", "", "comma separated kinds of stores (default: all but Kubernetes)")
	sizes := flags.String("members", "3,7,15", "comma separated sizes of the cluster")
	flags.DurationVar(&o.window, "window", 3*time.Minute, "how long each steady state is watched")
	flags.IntVar(&o.wakeupCount, "wakeups", 300, "how many changes are timed; 0 for none")
	flags.IntVar(&o.footprint, "footprint", 0, "also measure the footprint, and repeat its timings that often")
	harness.PatroniVar(flags, &o.patroni)
	flags.StringVar(&rows, "json", "", "file for the raw results, one JSON object per line (default: standard error)")
	harness.PGBinVar(flags, &o.pgBin)
	if err := cli.Parse(flags, args); err != nil {
		return o, "", err
	}
	o.stores = slices.Clone(testcluster.Kinds)
	if *stores != "" {
		o.stores = nil
		for name := range strings.SplitSeq(*stores, ",") {
			kind, err := harness.ParseStore(name)
			if err != nil {
				return o, "", err
			}
			o.stores = append(o.stores, kind)
		}
	}
	if o.patroni != "" {
		o.wakeupCount = 0 // they are those of our store clients
		o.stores = slices.DeleteFunc(o.stores, func(k testcluster.Kind) bool { return k == testcluster.EmbedEtcdStore })
		if len(o.stores) == 0 {
			return o, "", errors.New("there is no embedded etcd in Patroni")
		}
	}
	for text := range strings.SplitSeq(*sizes, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n < 2 {
			return o, "", fmt.Errorf("%q is not a size: a number from 2 on", text)
		}
		o.sizes = append(o.sizes, n)
	}
	slices.Sort(o.sizes)
	return o, rows, nil
}

// RunFootprint is [Run] with the defaults of `make bench`.
func RunFootprint(ctx context.Context, args []string, out, errOut io.Writer) error {
	defaults := strings.Fields("-store etcd -members 3 -window 5m -wakeups 0 -footprint 5")
	return Run(ctx, append(defaults, args...), out, errOut)
}

// Run runs the benchmark with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	o, file, err := parseOptions(args, errOut)
	if err != nil {
		return err
	}
	rows, err := jsonl.Create(file, errOut)
	if err != nil {
		return err
	}
	defer rows.Close()
	env, err := harness.Prepare(ctx, o.pgBin)
	if err != nil {
		return err
	}
	defer env.Close()
	if err := env.UsePatroni(o.patroni); err != nil {
		return err
	}
	var results []Result
	var wakeups []wakeup
	var figures []figure
	for _, kind := range o.stores {
		b := &bench{options: o, kind: kind, env: env, errOut: errOut, report: func(r Result) error {
			results = append(results, r)
			return rows.Encode(r)
		}}
		var w wakeup
		if w, err = b.run(ctx); err == nil && w.Changes > 0 {
			wakeups = append(wakeups, w)
			err = rows.Encode(w)
		}
		for _, f := range b.figures {
			figures, err = append(figures, f), errors.Join(err, rows.Encode(f))
		}
		if err != nil {
			err = fmt.Errorf("%s: %w", kind, err)
			break
		}
	}
	printResults(out, results)
	printWakeups(out, wakeups)
	printFigures(out, figures)
	return err
}
