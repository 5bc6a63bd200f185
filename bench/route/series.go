//go:build linux

package route

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
)

// series says how an operation is repeated.
type series struct {
	name    string
	count   int
	quiet   time.Duration // before each, so that their effects stay apart
	timeout time.Duration // of each, with its recovery
}

// repeat plays a series. It also returns the results before one that fails.
func repeat[T any](
	ctx context.Context, progress io.Writer, s series, play func(context.Context) (T, error),
) (all []T, err error) {
	for i := range s.count {
		if err := harness.Sleep(ctx, s.quiet); err != nil {
			return all, err
		}
		began := time.Now()
		step, cancel := harness.WithTimeout(ctx, s.timeout)
		result, err := play(step)
		if cancel(); err != nil {
			return all, fmt.Errorf("%s %d: %w", s.name, i+1, err)
		}
		all = append(all, result)
		fmt.Fprintf(progress, "%s %d of %d, in %.1f s\n", s.name, i+1, s.count, time.Since(began).Seconds())
	}
	return all, nil
}
