package main

import (
	"regexp"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Each argument and flag that takes a name from a known set has a completion. Without one, shells
// offer file names.
func TestNamesAreCompleted(t *testing.T) {
	arguments := regexp.MustCompile(`CLUSTER|MEMBER|NAME`)
	flags := regexp.MustCompile(`^(member|leader|primary|candidate|role|format)$`)
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		if arguments.MatchString(cmd.Use) && cmd.ValidArgsFunction == nil {
			t.Errorf("%s does not complete its arguments", cmd.CommandPath())
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if _, completed := cmd.GetFlagCompletionFunc(f.Name); flags.MatchString(f.Name) && !completed {
				t.Errorf("%s does not complete --%s", cmd.CommandPath(), f.Name)
			}
		})
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk(new(app).root())
}
