package printable_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/tanist-ha/tanist/internal/log/printable"
)

func ExampleLine() {
	fmt.Println(printable.Line("node1\nnode2 \x1b[31mred"))
	// Output: node1\u000anode2 \u001b[31mred
}

func ExampleWriter() {
	fmt.Fprintln(printable.Writer(os.Stdout), "two\nlines \x1b[2J")
	// Output:
	// two
	// lines \u001b[2J
}

func TestLine(t *testing.T) {
	for text, want := range map[string]string{
		"db-1 주문 می\u200cخواهم é": "db-1 주문 می\u200cخواهم é",
		"a\u202eb":                `a\u202eb`,
		"a\u0085\u2028":           `a\u0085\u2028`,
		"a\tb\r\u009b\U000e0041":  `a\u0009b\u000d\u009b\U000e0041`,
	} {
		if got := printable.Line(text); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
