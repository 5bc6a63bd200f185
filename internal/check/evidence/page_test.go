package main

import (
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"text/template"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "rewrite docs/internals/evidence.md")

// A test says what it is evidence for in the last lines of its comment:
//
//	//evidence:TOPIC            the whole test
//	//evidence:TOPIC SUBTEST    one of its subtests
//	//evidence:TOPIC may-skip   CI may skip it, in whole or in part
//
// testdata/page.md has the topics.
var (
	markedTest = regexp.MustCompile(`(?m)^((?://[a-z]+:.*\n)+)func (Test\w+)\(`)
	mark       = regexp.MustCompile(`(?m)^//evidence:(\S+) ?(.*)$`)
)

func TestPageIsCurrent(t *testing.T) {
	const file = "../../../docs/internals/evidence.md"
	layout, err := os.ReadFile("testdata/page.md")
	if err != nil {
		t.Fatal(err)
	}
	want, err := renderPage(os.DirFS("../../.."), string(layout))
	if err != nil {
		t.Fatal(err)
	}
	if *update {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Errorf("evidence.md is stale, run go test ./internal/check/evidence -update (-want +got):\n%s", diff)
	}
}

func TestRenderPage(t *testing.T) {
	module := fstest.MapFS{"dcs/etcd3/a_test.go": {Data: []byte("package etcd3\n" +
		"//evidence:c1\n//evidence:c2 three\n//tier:slow\nfunc TestCut(t *testing.T) {}\n" +
		"//evidence:c1 may-skip\nfunc TestAsRoot(t *testing.T) {}\n")}}
	page, err := renderPage(module, `{{tests "c1"}}; {{tests "c2"}}`)
	if want := "`etcd3.TestCut` `TestAsRoot`; `etcd3.TestCut/three`"; page != want || err != nil {
		t.Errorf("got %q, %v, want %q", page, err, want)
	}
	_, err = renderPage(module, `{{tests "c1"}}`)
	wantError(t, err, "the page has no topic c2")
	_, err = renderPage(module, `{{tests "c1"}} {{tests "c2"}} {{tests "c3"}}`)
	wantError(t, err, "no test is marked //evidence:c3")
}

// renderPage fills the layout with the marked tests of each topic.
func renderPage(module fs.FS, layout string) (string, error) {
	topics, err := markedTests(module)
	if err != nil {
		return "", fmt.Errorf("read the tests: %w", err)
	}
	tests := func(topic string) (string, error) {
		names := topics[topic]
		if delete(topics, topic); len(names) == 0 {
			return "", fmt.Errorf("no test is marked //evidence:%s", topic)
		}
		return "`" + strings.Join(inPageOrder(names), "` `") + "`", nil
	}
	parsed, err := template.New("page").Funcs(template.FuncMap{"tests": tests}).Parse(layout)
	if err != nil {
		return "", err
	}
	var page strings.Builder
	if err := parsed.Execute(&page, nil); err != nil {
		return "", err
	}
	if unknown := slices.Sorted(maps.Keys(topics)); len(unknown) > 0 {
		return "", fmt.Errorf("the page has no topic %s, which %s names", unknown[0], topics[unknown[0]][0])
	}
	return page.String(), nil
}

// inPageOrder sorts the names, with those that have a package first.
func inPageOrder(names []string) []string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	bare, _ := slices.BinarySearch(names, "a")
	return slices.Concat(names[bare:], names[:bare])
}

// markedTests returns the tests of each topic, named as document.go expects them.
func markedTests(module fs.FS) (map[string][]string, error) {
	topics := map[string][]string{}
	return topics, walkTestFiles(module, func(file string) error {
		source, err := fs.ReadFile(module, file)
		for _, test := range markedTest.FindAllStringSubmatch(string(source), -1) {
			for _, m := range mark.FindAllStringSubmatch(test[1], -1) {
				name := test[2]
				if m[2] != "may-skip" {
					name = path.Base(path.Dir(file)) + "." + path.Join(name, m[2])
				}
				topics[m[1]] = append(topics[m[1]], name)
			}
		}
		return err
	})
}
