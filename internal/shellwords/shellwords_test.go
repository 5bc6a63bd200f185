package shellwords_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/internal/shellwords"
)

func ExampleSplit() {
	words, err := shellwords.Split(`/bin/tell "the operators"`)
	fmt.Printf("%q %v\n", words, err)
	// Output: ["/bin/tell" "the operators"] <nil>
}

func TestSplit(t *testing.T) {
	for in, want := range map[string][]string{
		`/bin/x a  b`:            {"/bin/x", "a", "b"},
		`x 'a b' "c \" d" e\ f`:  {"x", "a b", `c " d`, "e f"},
		`x '' "a\b" 'it'"'"'s'`:  {"x", "", `a\b`, "it's"},
		"  ":                     nil,
		`aws s3 "cp" --x='1 2'3`: {"aws", "s3", "cp", "--x=1 23"},
	} {
		got, err := shellwords.Split(in)
		if err != nil {
			t.Errorf("%s: %v", in, err)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: %s", in, diff)
		}
	}
	for _, bad := range []string{`x 'a`, `x "a`, `x \`} {
		if _, err := shellwords.Split(bad); err == nil {
			t.Errorf("%s was taken", bad)
		}
	}
}
