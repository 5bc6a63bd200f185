//go:build linux

package harness

import (
	"os"
	"regexp"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestShortTTLIsTheManuals checks that the benchmarks measure the profile that users are given.
func TestShortTTLIsTheManuals(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Bootstrap struct{ DCS map[string]any }
		EmbedEtcd struct {
			Election int64 `yaml:"election_timeout"`
		}
	}
	if err := yaml.Unmarshal(regexp.MustCompile("# example: short-ttl\n[^`]*").Find(page), &file); err != nil {
		t.Fatal(err)
	}
	o := WithShortTTL(testcluster.Options{})
	if diff := cmp.Diff(file.Bootstrap.DCS, o.Dynamic); diff != "" {
		t.Errorf("bootstrap.dcs (-manual +benchmark):\n%s", diff)
	}
	if file.EmbedEtcd.Election != o.Election.Milliseconds() {
		t.Errorf("election timeout: %d ms in the manual, %s in the benchmark", file.EmbedEtcd.Election, o.Election)
	}
}
