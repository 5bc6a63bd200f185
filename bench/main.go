//go:build linux

// Command bench runs the benchmarks and fault campaigns of tanist on real processes.
//
//	go run ./bench               list the benchmarks
//	go run ./bench NAME -h       list the flags of one
//	go run ./bench NAME [flags]  run it
//
// Each benchmark is a package below this folder. Its documentation explains what it measures and
// its exit codes. The packages in bench/internal hold what the benchmarks share.
package main

import (
	"context"
	"fmt"
	"io"

	"github.com/tanist-ha/tanist/bench/calm"
	"github.com/tanist-ha/tanist/bench/dcs"
	"github.com/tanist-ha/tanist/bench/divergences"
	"github.com/tanist-ha/tanist/bench/explain"
	"github.com/tanist-ha/tanist/bench/failover"
	"github.com/tanist-ha/tanist/bench/faults"
	"github.com/tanist-ha/tanist/bench/faults/check"
	"github.com/tanist-ha/tanist/bench/figures"
	"github.com/tanist-ha/tanist/bench/fleet"
	"github.com/tanist-ha/tanist/bench/footprint"
	"github.com/tanist-ha/tanist/bench/internal/cli"
	"github.com/tanist-ha/tanist/bench/large"
	"github.com/tanist-ha/tanist/bench/overload"
	"github.com/tanist-ha/tanist/bench/recipes"
	"github.com/tanist-ha/tanist/bench/route"
	"github.com/tanist-ha/tanist/bench/setups"
	"github.com/tanist-ha/tanist/bench/sick"
)

var commands = []cli.Command{
	{Name: "calm", Run: calm.Run, Summary: "load a healthy cluster and check that nothing happens"},
	{Name: "check", Run: runCheck, Summary: "verify the acknowledgement logs that faults -acks wrote"},
	{Name: "dcs", Run: dcs.Run, Summary: "measure the requests and traffic that a cluster causes in its store"},
	{Name: "divergences", Run: divergences.Run, Summary: "check that a diverged leader rejoins, and measure the cost"},
	{Name: "explain", Run: explain.Run, Summary: "check that tanistctl names the cause of each fault"},
	{Name: "failover", Run: failover.Run, Summary: "measure write outages and lost rows for each kind of failure"},
	{Name: "faults", Run: faults.Run, Summary: "inject random faults and check the guarantees"},
	{Name: "figures", Run: figures.Run, Summary: "measure the tables of docs/benchmarks.md, beside Patroni"},
	{Name: "fleet", Run: fleet.Run, Summary: "measure what it costs to list and to watch thousands of clusters"},
	{Name: "footprint", Run: footprint.Run, Summary: "measure memory, CPU and start-up times of an idle cluster"},
	{Name: "large", Run: large.Run, Summary: "measure hand-overs and crashes of a large database under load"},
	{Name: "overload", Run: overload.Run, Summary: "check that the guard stops an overloaded server in time"},
	{Name: "recipes", Run: recipes.Run, Summary: "measure what each way to connect costs at a change of primary"},
	{Name: "route", Run: route.Run, Summary: "count the errors and measure the hold of pools in planned stops"},
	{Name: "setups", Run: setups.Run, Summary: "run operations on every pair of configuration traits"},
	{Name: "sick", Run: sick.Run, Summary: "check the handling of servers that run but are unhealthy"},
}

func main() { cli.Main(commands) }

// runCheck adapts package check, which must not import any code of the benchmarks.
func runCheck(_ context.Context, args []string, out, errOut io.Writer) error {
	flags := cli.NewFlagSet("check", errOut)
	flags.Usage = func() { fmt.Fprintln(errOut, "Usage: bench check LOG...") }
	if err := cli.Parse(flags, args); err != nil {
		return err
	}
	return cli.WithCode(check.Run(flags.Args(), out, errOut), nil)
}
