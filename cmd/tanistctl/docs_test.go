package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/tanist-ha/tanist/internal/input/shellwords"
)

// The page about the tool has each of its commands.
func TestDocs(t *testing.T) {
	page, err := os.ReadFile("../../docs/tanistctl.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, cmd := range new(app).root().Commands() {
		if !strings.Contains(string(page), "`"+cmd.Name()+"`") {
			t.Errorf("docs/tanistctl.md says nothing of %s", cmd.Name())
		}
	}
}

// TestCommandsOfThePages takes each command of this tool from the documentation, and holds it to
// what the tool accepts: the command, its options and how many arguments it has. The scripts of
// testdata run the same command with the same options, or another test does.
func TestCommandsOfThePages(t *testing.T) {
	run := commandsOfTheScripts(t)
	pages, _ := filepath.Glob("../../docs/*.md") // the pattern is well formed
	commands := regexp.MustCompile("(?m)^ {4}(?:sudo (?:-u postgres )?)?(tanistctl [^#\n]*)|`(tanistctl [^`]*)`")
	found := 0
	for _, page := range append(pages, "../../README.md", "../../CHANGELOG.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range commands.FindAllStringSubmatch(string(text), -1) {
			line := m[1] + m[2]
			found++
			parts, err := accepts(line)
			if err != nil {
				t.Errorf("%s: %s: %v", filepath.Base(page), line, err)
			}
			for _, part := range parts {
				if !run[part] && runElsewhere[part] == "" {
					t.Errorf("%s: %s: no script of testdata runs %q", filepath.Base(page), line, part)
				}
			}
		}
	}
	if found < 20 {
		t.Errorf("the pages have %d commands: does the pattern still find them?", found)
	}
}

// runElsewhere names the tests of commands that no script runs.
var runElsewhere = map[string]string{
	"tanistctl adopt":        "TestAdopt",
	"tanistctl etcd members": "TestEtcdMembers",
	"tanistctl etcd remove":  "TestEtcdMembers",
}

// commandsOfTheScripts is what accepts tells of each command that the scripts run.
func commandsOfTheScripts(t *testing.T) map[string]bool {
	run := map[string]bool{}
	scripts, _ := filepath.Glob("testdata/script/*.txtar") // the pattern is well formed
	for _, script := range scripts {
		text, err := os.ReadFile(script)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if strings.HasPrefix(line, "tanistctl ") {
				parts, _ := accepts(strings.TrimSpace(line)) // scripts try wrong ones, too
				for _, part := range parts {
					run[part] = true
				}
			}
		}
	}
	return run
}

// accepts parses a command line as the tool does, and runs nothing. It returns the command, and the
// command with each of the options.
func accepts(line string) (parts []string, err error) {
	words, err := shellwords.Split(line)
	if err != nil {
		return nil, err
	}
	cmd, rest, err := new(app).root().Traverse(words[1:])
	if err == nil {
		err = cmd.ParseFlags(rest)
	}
	if errors.Is(err, pflag.ErrHelp) {
		return nil, nil
	}
	if err == nil {
		err = cmd.ValidateArgs(cmd.Flags().Args())
		parts = append(parts, cmd.CommandPath())
		cmd.Flags().Visit(func(f *pflag.Flag) { parts = append(parts, cmd.CommandPath()+" --"+f.Name) })
	}
	return parts, err
}
