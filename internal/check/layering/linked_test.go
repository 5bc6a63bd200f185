package layering

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// The import rules do not show transitive dependencies, so this test gets them from go list.
func TestWhatAnImporterLinks(t *testing.T) {
	for _, c := range []struct {
		pkg     string
		modules []string // allowed in addition to the standard library and this module
	}{
		{"ha", nil},
		{"dcs", nil},
		{"dcs/kubernetes", []string{"golang.org/x/sys"}},
		{"postgres", nil},
		{"operate", []string{"github.com/netresearch/go-cron", "golang.org/x/sys"}},
		{"agent", []string{
			"github.com/jackc/pgpassfile", "github.com/jackc/pgservicefile", "github.com/jackc/pgx/v5",
			"github.com/netresearch/go-cron", "github.com/xdg-go/stringprep", "golang.org/x/sys", "golang.org/x/text",
		}},
	} {
		// These two standard packages register handlers on http.DefaultServeMux.
		const format = `{{with .Module}}{{.Path}}{{end}}` +
			`{{if eq .ImportPath "net/http/pprof" "expvar"}}{{.ImportPath}}{{end}}`
		cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", format, Module+"/"+c.pkg)
		cmd.Dir = root
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s: %v", c.pkg, err)
		}
		linked := strings.Fields(string(out))
		slices.Sort(linked)
		for _, m := range slices.Compact(linked) {
			if m != Module && !slices.Contains(c.modules, m) {
				t.Errorf("an importer of %s links %s", c.pkg, m)
			}
		}
		if !slices.Contains(linked, Module) {
			t.Errorf("%s: the list of packages has none of this module", c.pkg)
		}
	}
}
