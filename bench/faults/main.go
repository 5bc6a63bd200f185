//go:build linux

// Package faults injects random faults into a cluster of real processes, and checks that the cluster keeps its guarantees.
//
//	make faults FAULTS=500
//	make faults-synchronous FAULTS=300
//	go run ./bench faults [-faults 500] [-seed 7] [-mode synchronous] [-kind host-cut,switchover]
//		[-rounds 31-60] [-json rounds.jsonl] [-acks FOLDER] [-list] [-sabotage no-guard]
//
// A round is one fault, or two that overlap. It begins when all is well, and ends when all members
// stream again and a row is written; then comes the next one, on the same cluster. Every 30 rounds
// there is a new cluster, each second one with an archive. In every third round the agents were
// restarted before. The kinds of faults, and what each may cost, are one table: kinds.go.
//
// Clients write numbered rows to every server all the time. A ledger notes each row that was
// acknowledged, with the server and its timeline. After each round:
//
//   - no two servers have acknowledged, not even a single commit,
//   - every row ever acknowledged on this cluster is there, but for those that a sentence of
//     docs/guarantees.md allows to be lost with a host or a data directory; they are listed with it
//     (the sentences are looked for in the document before the first round),
//   - every standby has the rows that the leader has,
//   - the cluster has healed by itself within 4 minutes.
//
// With -mode synchronous no acknowledged row may be lost at all. The mode changes between on,
// strict, quorum and strict quorum while the cluster runs. With -acks, clients write down each
// answer as it comes; the program check in this folder reads that afterwards, and judges without
// any of this program's code. A logical consumer reads from the primary, and each round begins when
// it gets rows.
//
// Otherwise the exit code is 1, and the logs of the round are kept.
//
// A seed gives the same faults again, as far as real processes allow. With -json, rounds that the
// file has already are not played again but counted: so a run that was interrupted is resumed, and
// parts that ran elsewhere (-rounds) are put together.
//
// With -sabotage no-guard the agents run unfenced. The program must see what comes of it, and then
// fails with exit code 1; exit code 3 means that it saw nothing.
package faults

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/bench/internal/cli"
	"github.com/tanist-ha/tanist/bench/internal/harness"
)

// Run runs the benchmark with the given command-line arguments.
func Run(ctx context.Context, args []string, out, errOut io.Writer) error {
	return cli.WithCode(run(ctx, args, out, errOut))
}

// options of the command line.
type options struct {
	seed        uint64
	faults      int
	first, last int // rounds; last 0: no end
	limit       time.Duration
	kinds       []kind
	slower      int
	modes       []mode
	file, logs  string
	acks        string
	pgBin       string
	sabotage    string
	agentArgs   []string // the arguments that implement sabotage
	keep        bool
	env         *harness.Env
}

// slow is a time of healing, in seconds, that is worth a look: the logs are kept.
const slow = 10

// run returns the exit code: 0 for success, 1 if a guarantee was violated, 2 if the benchmark itself failed, and 3 if a sabotage was not detected.
func run(ctx context.Context, args []string, out, errOut io.Writer) (code int, err error) {
	o, list, err := parse(args, errOut)
	if err != nil {
		return 2, err
	}
	if list {
		listKinds(out, o.kinds)
		return 0, nil
	}
	if err := quoted(o.kinds); err != nil {
		return 2, err
	}
	book, err := openBook(o.file, o.seed)
	if err != nil {
		return 2, err
	}
	err = o.playAll(ctx, book, out)
	good := book.print(out, o.kinds)
	switch {
	case o.sabotage != "" && good:
		return 3, errors.Join(err, errors.New("the agents ran without guards, and nothing was seen"))
	case !good:
		return 1, err
	case err != nil:
		return 2, err
	}
	return 0, nil
}

func parse(args []string, errOut io.Writer) (o *options, list bool, err error) {
	o = &options{}
	flags := cli.NewFlagSet("faults", errOut)
	flags.IntVar(&o.faults, "faults", 100, "number of faults")
	flags.Uint64Var(&o.seed, "seed", 1, "what faults these are")
	names := flags.String("kind", "", "comma separated names of the kinds to play (default: all)")
	rounds := flags.String("rounds", "", "play only these rounds of the run, such as 31-60")
	flags.DurationVar(&o.limit, "for", 0, "begin no round after so long (default: no limit)")
	flags.StringVar(&o.file, "json", "", "file of the rounds' results, one JSON object per line; those that it has are not played again")
	mode := flags.String("mode", asynchronous, "how the clusters replicate: asynchronous, on, strict, quorum, quorum-strict, or synchronous: the last four in turns")
	flags.StringVar(&o.acks, "acks", "", "folder for logs of each acknowledgement, which bench check reads")
	flags.StringVar(&o.logs, "logs", filepath.Join("out", "faults"), "folder for the logs of rounds that failed")
	flags.IntVar(&o.slower, "slower", 2, "clients wait `N` times 5 ms between two rows")
	flags.BoolVar(&o.keep, "keep", false, "leave the clusters' folders behind")
	harness.PGBinVar(flags, &o.pgBin)
	flags.StringVar(&o.sabotage, "sabotage", "", "no-guard: run the agents unfenced, to see that the program sees it")
	flags.BoolVar(&list, "list", false, "print the kinds of faults and end")
	if err := cli.Parse(flags, args); err != nil {
		return nil, false, err
	}
	if o.agentArgs, err = harness.SabotageArgs(o.sabotage); err != nil {
		return nil, false, err
	}
	if *rounds != "" {
		if _, err := fmt.Sscanf(*rounds, "%d-%d", &o.first, &o.last); err != nil {
			return nil, false, fmt.Errorf("read -rounds %q: %w (hint: 31-60)", *rounds, err)
		}
	}
	if o.modes, err = chooseModes(*mode); err != nil {
		return nil, false, err
	}
	o.kinds, err = choose(*names)
	return o, list, err
}

// choose finds kinds by name. Those that this user cannot play are left out unless they are named.
func choose(names string) ([]kind, error) {
	able := slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool { return k.root && os.Getuid() != 0 })
	if names == "" {
		return able, nil
	}
	var chosen []kind
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(able, func(k kind) bool { return k.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no kind %q here (hint: -list prints them; cutting a host off needs root)", name)
		}
		chosen = append(chosen, able[i])
	}
	return chosen, nil
}

// playAll plays what is planned and not in the book.
func (o *options) playAll(ctx context.Context, book *book, out io.Writer) (err error) {
	if o.env, err = harness.Prepare(ctx, o.pgBin); err != nil {
		return err
	}
	defer o.env.Close()
	began := time.Now()
	var s *stage
	defer func() { err = errors.Join(err, s.close()) }()
	archive := false
	for _, r := range plan(o.seed, o.faults, o.kinds) {
		if book.has(r.N) || r.N < o.first || o.last > 0 && r.N > o.last {
			continue
		}
		if o.limit > 0 && time.Since(began) > o.limit {
			return nil
		}
		if s == nil || archive != r.Archive {
			if err := s.close(); err != nil {
				return err
			}
			if s, err = build(ctx, *o, r); err != nil {
				return fmt.Errorf("start a cluster: %w", err)
			}
			archive = r.Archive
		}
		if s, err = o.playOne(ctx, s, r, book, out); err != nil {
			return err
		}
	}
	return nil
}

// playOne plays a round and writes it down. It returns the stage, or nil if that cannot be used any
// more.
func (o *options) playOne(ctx context.Context, s *stage, r round, book *book, out io.Writer) (*stage, error) {
	rec, healthy := s.run(ctx, *o, r)
	if ctx.Err() != nil {
		return s, context.Cause(ctx) // an interrupted round says nothing
	}
	var err error
	if len(rec.Broken) > 0 || rec.Healed > slow {
		rec.Logs = filepath.Join(o.logs, fmt.Sprintf("seed-%d-round-%d", o.seed, r.N))
		err = s.save(rec.Logs)
	}
	if !healthy {
		err = errors.Join(err, s.close())
		s = nil
	}
	fmt.Fprintln(out, rec.line())
	return s, errors.Join(err, book.add(rec))
}
