//go:build linux

package dcs

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/config/kubeconfig"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/stats"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// wakeup is the latency from the change of a key to the wake-up of a loop, as a line of JSON. Times
// are in milliseconds.
type wakeup struct {
	Store   testcluster.Kind `json:"store"`
	Changes int              `json:"changes"`
	P50     float64          `json:"wakeup_p50_ms"`
	P99     float64          `json:"wakeup_p99_ms"`
	Max     float64          `json:"wakeup_max_ms"`
	Write   float64          `json:"write_p50_ms"` // until the writer got its response
}

// measureWakeups changes a key of a cluster without members. It writes with the store configuration
// of the leader's agent, and waits for the hints with that of a standby's agent.
func (b *bench) measureWakeups(ctx context.Context, c *testcluster.Cluster) (wakeup, error) {
	w := wakeup{Store: b.kind, Changes: b.wakeupCount}
	writer, err := openBackend(c.Nodes[0])
	if err != nil {
		return w, err
	}
	defer writer.Close()
	reader, err := openBackend(c.Nodes[1])
	if err != nil {
		return w, err
	}
	defer reader.Close()
	client := dcs.NewClient(reader, dcs.Options{Scope: emptyScope})
	defer client.Close(context.WithoutCancel(ctx))
	var wakes, writes []time.Duration
	for i := range b.wakeupCount + 1 {
		wake, write, err := measureChange(ctx, writer, client, i)
		if err != nil {
			return w, fmt.Errorf("change %d: %w", i, err)
		}
		if i > 0 { // the first change also opens connections
			wakes, writes = append(wakes, wake), append(writes, write)
		}
	}
	w.P50, w.P99, w.Max = quantileMillis(wakes, 0.5), quantileMillis(wakes, 0.99), quantileMillis(wakes, 1)
	w.Write = quantileMillis(writes, 0.5)
	return w, nil
}

// emptyScope is the scope of the cluster without members.
const emptyScope = "wakeups"

// openBackend connects to the store as the node's agent does, but for the keys of emptyScope.
func openBackend(n *testcluster.Node) (dcs.Backend, error) {
	cfg, _, err := config.Load(config.Options{Path: n.ConfigFile, Environ: []string{"KUBECONFIG=" + n.Kubeconfig()}})
	if err != nil {
		return nil, err
	}
	cfg.Scope = emptyScope
	return wire.ToolBackend(cfg, kubeconfig.Connect, nil)
}

// measureChange makes one change, at a random point of the store's internal cycles.
func measureChange(
	ctx context.Context, writer dcs.Backend, reader *dcs.Client, i int,
) (wake, write time.Duration, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, time.Minute, errors.New("a minute"))
	defer cancel()
	if i == 0 { // the first hint says that the watch is established
		select {
		case <-reader.Hints():
		case <-ctx.Done():
			return 0, 0, fmt.Errorf("wait for the watch: %w", context.Cause(ctx))
		}
	}
	if err := harness.Sleep(ctx, 5*time.Millisecond+rand.N(20*time.Millisecond)); err != nil {
		return 0, 0, err
	}
	for len(reader.Hints()) > 0 { // more than one hint for the last change
		<-reader.Hints()
	}
	woken := make(chan time.Time, 1)
	go func() {
		select {
		case <-reader.Hints():
			woken <- time.Now()
		case <-ctx.Done():
		}
	}()
	began := time.Now()
	change := dcs.Write{Key: reader.Prefix() + "config", Value: fmt.Append(nil, i)}
	if _, err := writer.Apply(ctx, dcs.Txn{Do: []dcs.Write{change}}); err != nil {
		return 0, 0, err
	}
	write = time.Since(began)
	select {
	case at := <-woken:
		return at.Sub(began), write, nil
	case <-ctx.Done():
		return 0, 0, fmt.Errorf("wait for the hint: %w", context.Cause(ctx))
	}
}

// quantileMillis returns the quantile q of durations, in milliseconds.
func quantileMillis(durations []time.Duration, q float64) float64 {
	return float64(stats.Quantile(durations, q)) / float64(time.Millisecond)
}
