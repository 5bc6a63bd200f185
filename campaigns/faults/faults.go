//go:build linux

// Package faults injects random faults into a cluster of real processes, and checks that the
// cluster keeps its guarantees.
//
//	make faults FAULTS=500
//	make faults-synchronous FAULTS=300
//	go run ./campaigns faults [-faults 500] [-seed 7] [-mode synchronous] [-kind LIST]
//		[-rounds 31-60] [-json rounds.jsonl] [-acks FOLDER] [-list] [-sabotage no-guard]
//		[-store kubernetes] [-beside DIR]
//
// A round is one fault, or two that overlap. It begins when the cluster is healthy, and ends when
// all members stream again and a row is written. The next round uses the same cluster. A new
// cluster starts every 30 rounds, and every second cluster has an archive. Before a third of the
// rounds, the agents are restarted. The table in kinds.go lists the kinds of faults and what each
// may lose, and kubernetes.go those that are added on that store.
//
// Clients keep writing numbered rows to every server. A ledger records each acknowledged row with
// its server and timeline. After each round the campaign checks that:
//
//   - no two servers have acknowledged at the same time, not even a single commit,
//   - every row ever acknowledged on this cluster exists, unless a sentence of
//     docs/internals/claims.md allows its loss with a host or a data directory (such rows are
//     listed with the sentence, which is looked up in the document before the first round),
//   - every standby has the same rows as the leader,
//   - the cluster has recovered by itself within 4 minutes.
//
// If a check fails, the exit code is 1, and the logs of the round are kept.
//
// With -mode synchronous no acknowledged row may be lost at all. The mode rotates through on,
// strict, quorum and strict quorum while the cluster runs. A logical consumer reads from the
// primary, and each round begins when it receives rows. With -acks, clients log each
// acknowledgement as it arrives. "campaigns check" verifies those logs afterwards, without any
// code of this package.
//
// A seed reproduces the same faults, as far as real processes allow. With -json, rounds that are
// already in the file are counted but not run again. This resumes an interrupted run, and combines
// parts that ran elsewhere (-rounds).
//
// With -beside, the first member of each cluster runs the tanist in that folder, such as a release.
// In a cluster with an archive, the second does too. The faults move the leader between them.
//
// With -sabotage no-guard the agents run unfenced. The campaign must detect the damage and fail
// with exit code 1. Exit code 3 means that it detected nothing.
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

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// Run runs the campaign with the given command-line arguments.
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
	store       testcluster.Kind
	slower      int
	modes       []replicationMode
	file, logs  string
	acks        string
	pgBin       string
	sabotage    string
	agentArgs   []string // the arguments that implement sabotage
	keep        bool
	beside      string // folder of the tanist that some members run; may be empty
	env         *harness.Env
}

// slowRecoverySeconds is the recovery time above which the logs of a round are kept.
const slowRecoverySeconds = 10

// run returns the exit code: 0 for success, 1 if a guarantee was violated, 2 if the campaign
// itself failed, and 3 if a sabotage was not detected.
func run(ctx context.Context, args []string, out, errOut io.Writer) (code int, err error) {
	o, list, err := parseOptions(args, errOut)
	if err != nil {
		return 2, err
	}
	if list {
		listKinds(out, o.kinds)
		return 0, nil
	}
	if err := checkQuotes(o.kinds); err != nil {
		return 2, err
	}
	rounds, err := openJournal(o.file, o.seed)
	if err != nil {
		return 2, err
	}
	err = o.playAll(ctx, rounds, out)
	good := rounds.print(out, o.kinds)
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

func parseOptions(args []string, errOut io.Writer) (o *options, list bool, err error) {
	o = &options{}
	flags := cli.NewFlagSet("faults", errOut)
	flags.IntVar(&o.faults, "faults", 100, "number of faults")
	flags.Uint64Var(&o.seed, "seed", 1, "what faults these are")
	names := flags.String("kind", "", "comma separated names of the kinds to play (default: all)")
	store := flags.String("store", string(testcluster.EtcdStore),
		"etcd, zookeeper, kubernetes or kubernetes-endpoints; the last two have more kinds of faults")
	rounds := flags.String("rounds", "", "play only these rounds of the run, such as 31-60")
	flags.DurationVar(&o.limit, "for", 0, "begin no round after so long (default: no limit)")
	flags.StringVar(&o.file, "json", "",
		"file of the rounds' results, one JSON object per line; those that it has are not played again")
	mode := flags.String("mode", asynchronous,
		"how the clusters replicate: asynchronous, on, strict, quorum, quorum-strict, or synchronous: the last four in turns")
	flags.StringVar(&o.acks, "acks", "", "folder for logs of each acknowledgement, which campaigns check reads")
	flags.StringVar(&o.logs, "logs", filepath.Join("out", "faults"), "folder for the logs of rounds that failed")
	flags.IntVar(&o.slower, "slower", 2, "clients wait `N` times 5 ms between two rows")
	flags.BoolVar(&o.keep, "keep", false, "leave the clusters' folders behind")
	flags.StringVar(&o.beside, "beside", "", "folder with another tanist, such as a release, that some members run")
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
	if o.modes, err = selectModes(*mode); err != nil {
		return nil, false, err
	}
	available := kinds
	switch o.store = testcluster.Kind(*store); {
	case o.store.IsKubernetes():
		available = slices.Concat(kinds, kubernetesKinds)
	case o.store != testcluster.EtcdStore && o.store != testcluster.ZooKeeperStore:
		return nil, false, fmt.Errorf("this campaign does not run on the store %q (hint: etcd, zookeeper or one of %v)",
			*store, testcluster.KubernetesKinds)
	}
	o.kinds, err = selectKinds(available, *names)
	return o, list, err
}

// selectKinds finds kinds by name. Kinds that need root are skipped for other users, and naming one
// is an error.
func selectKinds(kinds []kind, names string) ([]kind, error) {
	able := slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool { return k.needsRoot && os.Getuid() != 0 })
	if names == "" {
		return able, nil
	}
	var chosen []kind
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(able, func(k kind) bool { return k.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no kind %q here (hint: -list prints them; cutting a host off needs root)",
				name)
		}
		chosen = append(chosen, able[i])
	}
	return chosen, nil
}

// playAll runs the planned rounds that have no record yet.
func (o *options) playAll(ctx context.Context, rounds *journal, out io.Writer) (err error) {
	if o.env, err = harness.Prepare(ctx, o.pgBin); err != nil {
		return err
	}
	defer o.env.Close()
	began := time.Now()
	var s *cluster
	defer func() { err = errors.Join(err, s.close()) }()
	archive := false
	for _, r := range planRounds(o.seed, o.faults, o.kinds) {
		if rounds.has(r.N) || r.N < o.first || o.last > 0 && r.N > o.last {
			continue
		}
		if o.limit > 0 && time.Since(began) > o.limit {
			return nil
		}
		if s == nil || archive != r.Archive {
			if err := s.close(); err != nil {
				return err
			}
			if s, err = startCluster(ctx, *o, r); err != nil {
				return fmt.Errorf("start a cluster: %w", err)
			}
			archive = r.Archive
		}
		if s, err = o.playOne(ctx, s, r, rounds, out); err != nil {
			return err
		}
	}
	return nil
}

// playOne runs a round and records it. It returns the cluster, or nil if the cluster is no longer
// usable.
func (o *options) playOne(ctx context.Context, s *cluster, r round, rounds *journal, out io.Writer) (*cluster, error) {
	rec, healthy := s.runRound(ctx, *o, r)
	if ctx.Err() != nil {
		return s, context.Cause(ctx) // an interrupted round proves nothing
	}
	var err error
	if len(rec.Broken) > 0 || rec.Healed > slowRecoverySeconds {
		rec.Logs = filepath.Join(o.logs, fmt.Sprintf("seed-%d-round-%d", o.seed, r.N))
		err = s.c.SaveLogs(rec.Logs)
	}
	if !healthy {
		err = errors.Join(err, s.close())
		s = nil
	}
	fmt.Fprintln(out, rec.summary())
	return s, errors.Join(err, rounds.add(rec))
}
