package usage

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestSwitchesHaveNoSuffix(t *testing.T) {
	root, list := &cobra.Command{Use: "tool"}, &cobra.Command{Use: "list", Run: func(*cobra.Command, []string) {}}
	root.PersistentFlags().Bool("force", false, "do not ask")
	list.Flags().Bool("all", false, "show all")
	root.AddCommand(list)
	ShortenSwitches(root)
	var out strings.Builder
	root.SetOut(&out)
	root.SetArgs([]string{"list", "--help"})
	err := root.Execute()
	text := out.String()
	if err != nil || !strings.Contains(text, "--all    show all\n") || strings.Contains(text, "[=") {
		t.Errorf("%v\n%s", err, text)
	}
}
