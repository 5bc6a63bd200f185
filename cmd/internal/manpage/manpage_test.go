package manpage

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestPage(t *testing.T) {
	run := func(*cobra.Command, []string) {}
	root := &cobra.Command{Use: "tool FILE", Short: "Do it", Long: `.so is text, as are PATRONI_* and \n`}
	group := &cobra.Command{Use: "etcd", Short: "Manage it"}
	leaf := &cobra.Command{Use: "remove NAME", Short: "Remove one", Example: "  tool etcd remove a", Run: run}
	leaf.Flags().IntP("wait", "w", 3, "wait for `SECONDS`")
	leaf.Flags().Bool("secret", false, "")
	leaf.Flags().Lookup("secret").Hidden = true
	group.AddCommand(leaf)
	root.AddCommand(group, Command("other"))
	var out strings.Builder
	root.SetOut(&out)
	root.SetArgs([]string{"man", "--date", "2026-01-02"})
	if err := root.Execute(); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{
		`.TH TOOL 1 "2026-01-02"`:                 true,
		`\&.so is text, as are PATRONI_* and \en`: true,
		`\&tool etcd remove NAME`:                 true,
		`\&  tool etcd remove a`:                  true,
		`\fB\-w, \-\-wait\fR \fISECONDS\fR`:       true,
		"wait for SECONDS (default 3)":            true,
		"secret":                                  false,
		"tool man":                                false,
	} {
		if strings.Contains(out.String(), text) != want {
			t.Errorf("the page has %q: %v, want %v\n%s", text, !want, want, &out)
		}
	}
}
