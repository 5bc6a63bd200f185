// Package otheragent finds out whether another agent manages a data directory. Agents of tanist
// exclude each other with a lock, but Patroni takes none, so its processes are searched instead.
package otheragent

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/internal/files"
)

// RefusePatroni returns an error if a Patroni process manages the data directory.
func RefusePatroni(dataDir string) error {
	pid, found := findPatroni("/proc", dataDir)
	if !found {
		return nil
	}
	return fmt.Errorf("the data directory %s is managed by Patroni, process %d, and two agents would give its "+
		"server conflicting commands (hint: stop and disable Patroni first, or use --shadow to only watch)",
		dataDir, pid)
}

// findPatroni searches the processes in proc. It skips those that it may not inspect: they belong
// to another user, who cannot run this server.
func findPatroni(proc, dataDir string) (pid int, found bool) {
	entries, _ := os.ReadDir(proc) // without /proc, the agent fails with a better message
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		p := process(filepath.Join(proc, entry.Name()))
		if args, isPatroni := p.patroniArguments(); isPatroni && p.manages(dataDir, args) {
			return pid, true
		}
	}
	return 0, false
}

// process is a directory below /proc.
type process string

var (
	interpreter = regexp.MustCompile(`python|pypy`)
	// oneShotOption matches the options with which Patroni exits without managing anything.
	oneShotOption = regexp.MustCompile(`^(--val|--gen|--version|--help|-h$)`)
)

// patroniArguments returns the arguments of a Patroni agent. tanist can run under Patroni's name
// too, but not in a Python interpreter.
func (p process) patroniArguments() (args []string, isPatroni bool) {
	// Unlike the command line, the name can be read while the process waits for a disk that hangs.
	name := strings.Join(p.read("comm"), "")
	if !strings.Contains(name, "patroni") && !interpreter.MatchString(name) {
		return nil, false
	}
	words := p.read("cmdline")
	if len(words) == 0 || !interpreter.MatchString(filepath.Base(words[0])) {
		return nil, false
	}
	script := slices.IndexFunc(words[1:], isOperand) + 1
	if script == 0 || strings.TrimSuffix(filepath.Base(words[script]), ".py") != "patroni" {
		return nil, false
	}
	args = words[script+1:]
	return args, !slices.ContainsFunc(args, oneShotOption.MatchString)
}

func isOperand(word string) bool { return word != "" && !strings.HasPrefix(word, "-") }

// manages follows Patroni's order: the variable, the file, and then PATRONI_CONFIGURATION.
func (p process) manages(dataDir string, args []string) bool {
	var named []string
	if dir := p.getenv("PATRONI_POSTGRESQL_DATA_DIR"); dir != "" {
		named = []string{dir}
	} else if file := slices.IndexFunc(args, isOperand); file >= 0 {
		named = dataDirsAt(p.path(args[file]))
	} else {
		named = dataDirsIn(p.getenv("PATRONI_CONFIGURATION"))
	}
	return slices.ContainsFunc(named, func(dir string) bool { return isSameDir(p.path(dir), dataDir) })
}

// path resolves a name as the process does, which may be in a container.
func (p process) path(name string) string {
	if filepath.IsAbs(name) {
		return string(p) + "/root" + name
	}
	return string(p) + "/cwd/" + name
}

func (p process) getenv(name string) string {
	for _, entry := range p.read("environ") {
		if value, found := strings.CutPrefix(entry, name+"="); found {
			return value
		}
	}
	return ""
}

// read returns the strings in one of the process's files, or none if the process has exited.
func (p process) read(file string) []string {
	raw, _ := os.ReadFile(filepath.Join(string(p), file))
	return strings.FieldsFunc(string(raw), func(c rune) bool { return c == 0 })
}

// Configures reports whether the configuration at path, a file or a directory of files, names the
// data directory.
func Configures(path, dataDir string) bool {
	return slices.ContainsFunc(dataDirsAt(path), func(dir string) bool { return isSameDir(dir, dataDir) })
}

func dataDirsAt(path string) (dirs []string) {
	paths := []string{path}
	entries, _ := os.ReadDir(path) // fails for a file
	for _, entry := range entries {
		if ext := filepath.Ext(entry.Name()); ext == ".yml" || ext == ".yaml" {
			paths = append(paths, path+"/"+entry.Name())
		}
	}
	for _, file := range paths {
		raw, _ := files.ReadFile(file, files.Text) // fails for a directory
		dirs = append(dirs, dataDirsIn(string(raw))...)
	}
	return dirs
}

// dataDirKey matches the key in YAML or JSON. A parser would refuse a file with any mistake, and
// package agent links none.
var dataDirKey = regexp.MustCompile(`(?m)^[^#\n]*?\bdata_dir["']?\s*:\s*["']?([^"'#,}\r\n]+)`)

func dataDirsIn(text string) (dirs []string) {
	for _, match := range dataDirKey.FindAllStringSubmatch(text, -1) {
		dirs = append(dirs, strings.TrimSpace(match[1]))
	}
	return dirs
}

// isSameDir also compares directories that do not exist yet, as before a clone.
func isSameDir(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	if !os.IsNotExist(errFirst) || !os.IsNotExist(errSecond) {
		return errFirst == nil && errSecond == nil && os.SameFile(first, second)
	}
	a, b = filepath.Clean(a), filepath.Clean(b)
	return filepath.Base(a) == filepath.Base(b) && isSameDir(filepath.Dir(a), filepath.Dir(b))
}
