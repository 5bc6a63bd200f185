//go:build linux

package setups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"

	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/soak"
)

func runMatrix(ctx context.Context, args []string, out, errOut io.Writer) error {
	var o roundOptions
	var x soak.Matrix
	flags := cli.NewFlagSet("setups matrix", errOut)
	o.define(flags, "out/matrix")
	flags.Func("cells", "play the cells whose names match this regular expression", func(text string) (err error) {
		x.Selection.Pattern, err = regexp.Compile(text)
		return err
	})
	flags.Func("share", "play one of several equal parts, such as 2/7", shareFlag(&x.Selection))
	flags.IntVar(&x.Selection.Sample, "sample", 0, "play this many random cells; 0 plays all")
	flags.IntVar(&x.Parallel, "parallel", 3, "how many clusters run at once")
	flags.BoolVar(&x.Again, "again", false, "also play the cells that the journal has as failed or skipped")
	journal := flags.String("journal", "", "continue the journal in this directory, also with other programs")
	if err := cli.Parse(flags, args); err != nil {
		return err
	}
	if x.Seed, x.Tools, x.Surroundings = o.seed, o.tools, o.surroundings; o.list {
		return withExitCode(x.PrintCells(out))
	}
	return o.isolate(ctx, out, errOut, func(m setups.Machine, version string) (int, error) {
		x.Machine, x.Dir = m, cmp.Or(*journal, filepath.Join(o.dir, fmt.Sprintf("%s-seed-%d", version, x.Seed)))
		return x.Run(ctx)
	})
}

func shareFlag(s *soak.Selection) func(string) error {
	return func(text string) error {
		if text == "" {
			return nil
		}
		if _, err := fmt.Sscanf(text, "%d/%d", &s.Share, &s.Shares); err != nil || s.Share < 1 || s.Share > s.Shares {
			return errors.New("it must be K/N, with K from 1 to N")
		}
		return nil
	}
}
