//go:build linux

// Package harness is the set-up that benchmarks and campaigns share: the programs under test,
// PostgreSQL, the options of a cluster, its logs, and waiting.
package harness

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// Env holds the programs that a benchmark's clusters run.
type Env struct {
	Programs  testcluster.Programs
	PGBin     string
	temporary []testcluster.Programs // removed by Close
}

// PGBinVar defines the flag -pg-bin, whose value is meant for [Prepare].
func PGBinVar(flags *flag.FlagSet, pgBin *string) {
	flags.StringVar(pgBin, "pg-bin", "", "folder of PostgreSQL's programs (default: version 15, else the newest)")
}

// Prepare builds the programs of the checkout. If pgBin is empty, it also finds PostgreSQL. The
// caller must call Close.
func Prepare(ctx context.Context, pgBin string) (env *Env, err error) {
	env = &Env{PGBin: pgBin}
	if pgBin == "" {
		if env.PGBin, err = testcluster.FindPostgres(); err != nil {
			return nil, err
		}
	}
	if env.Programs, err = env.track(testcluster.Build(ctx)); err != nil {
		env.Close()
		return nil, err
	}
	return env, nil
}

// Release returns the programs with tanist and tanistctl replaced by those in dir.
func (e *Env) Release(dir string) (testcluster.Programs, error) {
	return e.track(e.Programs.Replace(dir))
}

// Patroni returns programs that run Patroni, whose package is in dir, instead of tanist.
func (e *Env) Patroni(dir string) (testcluster.Programs, error) {
	return e.track(e.Programs.Patroni(dir))
}

// PatroniVar defines the flag -patroni, whose value is meant for [Env.UsePatroni].
func PatroniVar(flags *flag.FlagSet, dir *string) {
	flags.StringVar(dir, "patroni", "", "folder with Patroni's package, to measure it instead of tanist")
}

// UsePatroni makes the clusters of e run the Patroni in dir. If dir is empty, it does nothing.
func (e *Env) UsePatroni(dir string) (err error) {
	if dir != "" {
		e.Programs, err = e.Patroni(dir)
	}
	return err
}

func (e *Env) track(p testcluster.Programs, err error) (testcluster.Programs, error) {
	e.temporary = append(e.temporary, p)
	return p, err
}

// Close removes all programs that e has built or copied.
func (e *Env) Close() {
	for _, p := range e.temporary {
		p.Remove()
	}
}

// NewCluster creates a cluster that runs e's programs and PostgreSQL.
func (e *Env) NewCluster(ctx context.Context, o testcluster.Options) (*testcluster.Cluster, error) {
	o.Programs, o.PGBin = e.Programs, e.PGBin
	return testcluster.New(ctx, o)
}

// WithCluster runs play on a new cluster, and keeps the logs under that name if it fails.
func (e *Env) WithCluster(
	ctx context.Context, name string, o testcluster.Options, errOut io.Writer,
	play func(context.Context, *testcluster.Cluster) error,
) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := e.NewCluster(ctx, o)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := play(ctx, c); err != nil {
		return errors.Join(err, KeepLogs(c, name, errOut))
	}
	return nil
}

// Layout gives each node a network namespace if the process runs as root, and uses the loopback
// interface otherwise.
func Layout() testcluster.Layout {
	if os.Getuid() == 0 {
		return testcluster.Namespaces
	}
	return testcluster.Loopback
}

// ShortTimeouts returns a new dynamic configuration with the given ttl, in seconds, and a loop of
// one second.
func ShortTimeouts(ttl int) map[string]any {
	return map[string]any{"ttl": ttl, "loop_wait": 1, "retry_timeout": 2, "tanist": map[string]any{"minimum_ttl": ttl}}
}

// ShortTTL is the ttl of the profile for one site that docs/reference/configuration.md describes.
const ShortTTL = 3 * time.Second

// WithShortTTL returns o with that profile, on an etcd of three members.
func WithShortTTL(o testcluster.Options) testcluster.Options {
	ttl := int(ShortTTL.Seconds())
	o.Servers, o.Election = 3, 500*time.Millisecond
	o.Dynamic = map[string]any{
		"ttl": ttl, "loop_wait": 1, "retry_timeout": 1, "failsafe_mode": true,
		"tanist": map[string]any{"minimum_ttl": ttl},
	}
	return o
}

// ParseEtcd is ParseStore for a benchmark that runs only on etcd, separate or embedded.
func ParseEtcd(name string) (testcluster.Kind, error) {
	if kind := testcluster.Kind(name); kind == testcluster.EtcdStore || kind == testcluster.EmbedEtcdStore {
		return kind, nil
	}
	return "", fmt.Errorf("this benchmark does not run on the store %q (hint: etcd or embedetcd)", name)
}

// ParseStore returns the kind of store with the given name.
func ParseStore(name string) (testcluster.Kind, error) {
	all := slices.Concat(testcluster.Kinds, testcluster.KubernetesKinds)
	if !slices.Contains(all, testcluster.Kind(name)) {
		return "", fmt.Errorf("there is no store %q (hint: %v)", name, all)
	}
	return testcluster.Kind(name), nil
}

// SabotageArgs returns the agents' arguments for a value of the flag -sabotage. A sabotage disables
// a protection of the cluster, to prove that the benchmark detects the damage.
func SabotageArgs(name string) ([]string, error) {
	switch name {
	case "":
		return nil, nil
	case "no-guard":
		return []string{"--unfenced"}, nil
	}
	return nil, fmt.Errorf("there is no sabotage %q (hint: no-guard)", name)
}

// KeepLogs saves the logs of a benchmark that has failed in a new folder below out, and names it.
func KeepLogs(c *testcluster.Cluster, benchmark string, errOut io.Writer) error {
	dir := filepath.Join("out", benchmark, filepath.Base(c.Dir))
	if err := c.SaveLogs(dir); err != nil {
		return fmt.Errorf("save the logs: %w", err)
	}
	fmt.Fprintf(errOut, "the logs are in %s\n", dir)
	return nil
}

// Sleep waits for d. If ctx ends first, it returns the cause.
func Sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Poll calls done at once and then at each interval, until it returns true. If ctx ends first, Poll
// returns the cause.
func Poll(ctx context.Context, interval time.Duration, done func() bool) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for !done() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// WithTimeout is like [context.WithTimeout], but the cause says how long the timeout was.
func WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, timeout, fmt.Errorf("waited %v", timeout))
}
