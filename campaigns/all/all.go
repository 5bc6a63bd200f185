//go:build linux

// Package all lists the campaigns.
package all

import (
	"context"
	"fmt"
	"io"

	"github.com/tanist-ha/tanist/campaigns/accidents"
	"github.com/tanist-ha/tanist/campaigns/divergences"
	"github.com/tanist-ha/tanist/campaigns/faults"
	"github.com/tanist-ha/tanist/campaigns/faults/check"
	"github.com/tanist-ha/tanist/campaigns/overload"
	"github.com/tanist-ha/tanist/campaigns/setups"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
)

// Campaigns are the subcommands of the command campaigns.
var Campaigns = []cli.Command{
	{Name: "accidents", Run: accidents.Run, Summary: "put clusters through accidents, and check what they report"},
	{Name: "calm", Run: accidents.Group("calm"), Summary: "the same as accidents -group calm"},
	{Name: "check", Run: runCheck, Summary: "verify the acknowledgement logs that faults -acks wrote"},
	{Name: "divergences", Run: divergences.Run, Summary: "check that a diverged leader rejoins, and measure the cost"},
	{Name: "explain", Run: accidents.Group("explain"), Summary: "the same as accidents -group explain"},
	{Name: "faults", Run: faults.Run, Summary: "inject random faults and check the guarantees"},
	{Name: "overload", Run: overload.Run, Summary: "check that the guard stops an overloaded server in time"},
	{Name: "setups", Run: setups.Run, Summary: "run operations on every pair of configuration traits"},
	{Name: "sick", Run: accidents.Group("sick"), Summary: "the same as accidents -group sick"},
	{Name: "sites", Run: accidents.Group("sites"), Summary: "the same as accidents -group sites"},
	{Name: "ttl", Run: accidents.RunTTL, Summary: "measure outages and false failovers with a ttl of 3, 5 and 10"},
}

// runCheck adapts package check, which must not import any code of this module.
func runCheck(_ context.Context, args []string, out, errOut io.Writer) error {
	flags := cli.NewFlagSet("check", errOut)
	flags.Usage = func() { fmt.Fprintln(errOut, "Usage: campaigns check LOG...") }
	if err := cli.Parse(flags, args); err != nil {
		return err
	}
	return cli.WithCode(check.Run(flags.Args(), out, errOut), nil)
}
