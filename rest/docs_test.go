package rest

import (
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestDocs(t *testing.T) {
	const name = "../docs/reference/rest.md"
	if *update {
		writeFile(t, name, []byte(renderDocs()))
	}
	got, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(renderDocs(), string(got)); diff != "" {
		t.Errorf("docs/reference/rest.md is stale (go test ./rest -run TestDocs -update): want -, got +:\n%s", diff)
	}
}
