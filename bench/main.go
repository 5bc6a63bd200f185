//go:build linux

// Command bench runs the benchmarks of tanist on real processes.
//
//	go run ./bench               list the benchmarks
//	go run ./bench NAME -h       list the flags of one
//	go run ./bench NAME [flags]  run it
//
// Each benchmark is a package below this folder. Its documentation explains what it measures and
// its exit codes. They share internal/testing/harness with the campaigns.
package main

import (
	"github.com/tanist-ha/tanist/bench/dcs"
	"github.com/tanist-ha/tanist/bench/failover"
	"github.com/tanist-ha/tanist/bench/figures"
	"github.com/tanist-ha/tanist/bench/fleet"
	"github.com/tanist-ha/tanist/bench/large"
	"github.com/tanist-ha/tanist/bench/route"
	"github.com/tanist-ha/tanist/campaigns/all"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
)

var commands = []cli.Command{
	{Name: "dcs", Run: dcs.Run, Summary: "measure the requests and traffic that a cluster causes in its store"},
	{Name: "failover", Run: failover.Run, Summary: "measure write outages and lost rows for each kind of failure"},
	{Name: "figures", Run: figures.Run, Summary: "measure the tables of docs/benchmarks.md, beside Patroni"},
	{Name: "fleet", Run: fleet.Run, Summary: "measure what it costs to list and to watch thousands of clusters"},
	{Name: "footprint", Run: dcs.RunFootprint, Summary: "dcs on etcd, with the agents' memory and start-up times"},
	{Name: "large", Run: large.Run, Summary: "measure hand-overs and crashes of a large database under load"},
	{Name: "recipes", Run: route.RunRecipes, Summary: "measure what each way to connect costs at a change of primary"},
	{Name: "route", Run: route.Run, Summary: "count the errors and measure the hold of pools in planned stops"},
}

// Releases ran the campaigns by this command, so it still accepts their names.
func main() { cli.Main("bench", commands, all.Campaigns...) }
