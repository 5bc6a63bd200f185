//go:build linux

package recipetest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// Manual is the page that has the recipes.
const Manual = "docs/applications.md"

// codeBlock matches a fenced block, whose text is group 1, or an indented one, which is group 2.
var codeBlock = regexp.MustCompile("(?m)^ *```[a-z]*\n((?s:.*?))^ *```$|^\n((?: {4}.*\n)+)")

// Block returns the one code block of a page that contains marker. The page's addresses 10.0.0.N
// become those of a cluster with the layout Namespaces, which has the page's ports.
func Block(ctx context.Context, page, marker string) (string, error) {
	text, err := readFromCheckout(ctx, page)
	if err != nil {
		return "", err
	}
	var found []string
	for _, m := range codeBlock.FindAllStringSubmatch(text, -1) {
		if block := m[1] + m[2]; strings.Contains(block, marker) {
			found = append(found, block)
		}
	}
	if len(found) != 1 {
		return "", fmt.Errorf("%s has %d blocks with %q, want one", page, len(found), marker)
	}
	indentation := len(found[0]) - len(strings.TrimLeft(found[0], " "))
	block := regexp.MustCompile(fmt.Sprintf("(?m)^ {%d}", indentation)).ReplaceAllString(found[0], "")
	network := testcluster.ServiceAddress[:strings.LastIndex(testcluster.ServiceAddress, ".")+1]
	return strings.ReplaceAll(block, "10.0.0.", network), nil
}

func readFromCheckout(ctx context.Context, name string) (string, error) {
	goMod, err := exec.CommandContext(ctx, "go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("find the checkout: %w", err)
	}
	raw, err := os.ReadFile(filepath.Join(filepath.Dir(string(goMod)), name))
	return string(raw), err
}
