package main

import (
	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/cmd/internal/table"
)

func (a *app) historyCommand() *cobra.Command {
	format := format(table.Pretty)
	cmd := &cobra.Command{
		Use:               "history [OPTIONS] [CLUSTER]",
		Short:             "List the failovers and switchovers",
		Example:           `  tanistctl history -f json`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			_, c, err := a.loadFromArgs(cmd.Context(), args)
			if err != nil {
				return err
			}
			return table.History(c.History).Print(a.out, string(format))
		},
	}
	format.addFlag(cmd, "f")
	return cmd
}
