package main

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	etcd "github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/operate/clusterfile"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// The manual's table has a row for each command, and each method in it exists.
func TestEachCommandHasItsMethod(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/embedding.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| `tanistctl` | method |\n| --- | --- |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	listed, method := "", regexp.MustCompile("`([A-Z]\\w+)`")
	for row := range strings.Lines(table) {
		commands, methods, _ := strings.Cut(row, " | ")
		listed += commands
		named := method.FindAllStringSubmatch(methods, -1)
		if len(named) == 0 && !strings.HasPrefix(methods, "none, because") {
			t.Errorf("neither a method nor a reason: %s", row)
		}
		for _, m := range named {
			if !isLibraryMethod(m[1]) {
				t.Errorf("there is no method %s", m[1])
			}
		}
	}
	var check func(*cobra.Command)
	check = func(parent *cobra.Command) {
		for _, cmd := range parent.Commands() {
			name := strings.TrimPrefix(cmd.CommandPath(), "tanistctl ")
			if !cmd.Hidden && !cmd.HasSubCommands() && !strings.Contains(listed, "`"+name+"`") {
				t.Errorf("the table of operations in docs/reference/embedding.md lacks `%s`", name)
			}
			check(cmd)
		}
	}
	check(new(app).root())
}

func isLibraryMethod(name string) bool {
	return slices.ContainsFunc([]reflect.Type{
		reflect.TypeFor[*clusterfile.Cluster](),
		reflect.TypeFor[*restclient.Client](),
		reflect.TypeFor[*etcd.Cluster](),
	}, func(receiver reflect.Type) bool {
		_, ok := receiver.MethodByName(name)
		return ok
	})
}
