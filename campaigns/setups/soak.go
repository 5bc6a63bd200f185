//go:build linux

package setups

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/soak"
)

func runSoak(ctx context.Context, args []string, out, errOut io.Writer) error {
	var o roundOptions
	var k soak.Soak
	flags := cli.NewFlagSet("setups soak", errOut)
	o.define(flags, "out/soak")
	flags.DurationVar(&k.Length, "for", 6*time.Hour, "how long to play, including the rounds in the journal")
	listFlag(flags, &k.Rounds, "rounds", ',', "play only these: OPERATION,OPERATION+FAULT,...")
	times := flags.Int("times", 0, "play the -rounds this often, and resume from the journal of the same rounds")
	flags.BoolVar(&k.Aging, "aging", true, "run the cluster with operations and faults")
	flags.BoolVar(&k.Calm, "calm", true, "run a calm cluster beside it, unless -rounds is given")
	if err := cli.Parse(flags, args); err != nil {
		return err
	}
	if o.list {
		soak.PrintCatalogue(out)
		return nil
	}
	return o.isolate(ctx, out, errOut, func(m setups.Machine, version string) (int, error) {
		k.Machine, k.Seed, k.Tools, k.Surroundings = m, o.seed, o.tools, o.surroundings
		k.Dir = filepath.Join(o.dir, fmt.Sprintf("%s-seed-%d", version, k.Seed))
		switch rounds := k.Rounds; { // a script does not change the journal of the drawn rounds
		case len(rounds) > 0 && *times > 0:
			script := fmt.Append(nil, rounds, k.Surroundings)
			k.Dir, k.Calm = fmt.Sprintf("%s-%08x", k.Dir, crc32.ChecksumIEEE(script)), false
			k.Rounds = slices.Repeat(rounds, *times)
		case len(rounds) > 0:
			k.Dir, k.Calm = k.Dir+time.Now().Format("-20060102-150405"), false
		}
		return k.Run(ctx)
	})
}
