// Package usage adjusts how both programs list their options.
package usage

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// ShortenSwitches makes the help of root and its subcommands show --force, where pflag would write
// --force[=true|false].
func ShortenSwitches(root *cobra.Command) {
	show := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() == "bool" {
				f.Value = plainSwitch{f.Value}
			}
		})
		return show(cmd)
	})
}

// plainSwitch hides the method IsBoolFlag, for which pflag adds the suffix.
type plainSwitch struct{ pflag.Value }
