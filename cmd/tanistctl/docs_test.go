package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/tanist-ha/tanist/internal/shellwords"
	"github.com/tanist-ha/tanist/internal/testing/manual"
)

// docs/reference/tanistctl.md mentions every command.
func TestDocs(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/tanistctl.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, cmd := range new(app).root().Commands() {
		if !cmd.Hidden && !strings.Contains(string(page), "`"+cmd.Name()+"`") {
			t.Errorf("docs/reference/tanistctl.md says nothing of %s", cmd.Name())
		}
	}
}

// Every tanistctl command line in the documentation must parse: the command, its options and the
// number of arguments. A script in testdata or another test must run the same command with the same
// options.
func TestDocumentedCommandsParseAndAreTested(t *testing.T) {
	run := commandsInScripts(t)
	commands := regexp.MustCompile("(?m)^ {4}(?:sudo (?:-u postgres )?)?(tanistctl [^#&>\n]*)|`(tanistctl [^`]*)`")
	found := 0
	releases, _ := filepath.Glob("../../release-notes/*.md")
	for _, page := range append(append(manual.Pages(t, "../.."), "../../CHANGELOG.md"), releases...) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range commands.FindAllStringSubmatch(string(text), -1) {
			line := m[1] + m[2]
			found++
			parts, err := parseCommandLine(line)
			if err != nil {
				t.Errorf("%s: %s: %v", filepath.Base(page), line, err)
			}
			for _, part := range parts {
				if !run[part] && testedElsewhere[part] == "" {
					t.Errorf("%s: %s: no script of testdata runs %q", filepath.Base(page), line, part)
				}
			}
		}
	}
	if found < 20 {
		t.Errorf("the pages have %d commands: does the pattern still find them?", found)
	}
}

// testedElsewhere names the tests of commands that no script runs.
var testedElsewhere = map[string]string{
	"tanistctl adopt":        "TestAdopt",
	"tanistctl etcd members": "TestEtcdMembers",
	"tanistctl etcd remove":  "TestEtcdMembers",

	"tanistctl token create --replace": "TestFirstYear",
}

// commandsInScripts collects the results of parseCommandLine for each command that the scripts run.
func commandsInScripts(t *testing.T) map[string]bool {
	run := map[string]bool{}
	scripts, _ := filepath.Glob("testdata/script/*.txtar") // the pattern is well formed
	for _, script := range scripts {
		text, err := os.ReadFile(script)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if strings.HasPrefix(line, "tanistctl ") {
				parts, _ := parseCommandLine(strings.TrimSpace(line)) // scripts try wrong ones, too
				for _, part := range parts {
					run[part] = true
				}
			}
		}
	}
	return run
}

// parseCommandLine parses a command line as the tool does, and runs nothing. It returns the
// command, and the command with each of the options.
func parseCommandLine(line string) (parts []string, err error) {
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
