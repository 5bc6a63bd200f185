// Package hba reads pg_hba.conf as PostgreSQL does (its documentation, "The pg_hba.conf File"):
// with continued lines, quotes, lists, @file, and from version 16 on the include directives.
package hba

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Token is one element of a field, as it is written.
type Token string

// Text is the token without its quotes.
func (t Token) Text() string {
	parts := strings.Split(string(t), `"`)
	for n := 2; n < len(parts)-1; n += 2 {
		if parts[n] == "" {
			parts[n] = `"` // it was doubled inside quotes
		}
	}
	return strings.Join(parts, "")
}

// Is reports whether the token is that keyword. In quotes it would be a name.
func (t Token) Is(keyword string) bool { return !t.quoted() && t.Text() == keyword }

func (t Token) quoted() bool { return strings.HasPrefix(string(t), `"`) }

// Field is a list of tokens. It is never empty.
type Field []Token

// Has reports whether the field lists that keyword.
func (f Field) Has(keyword string) bool {
	return slices.ContainsFunc(f, func(t Token) bool { return t.Is(keyword) })
}

// Names reports whether the field lists that name.
func (f Field) Names(name string) bool {
	return slices.ContainsFunc(f, func(t Token) bool { return t.Text() == name })
}

func (f Field) String() string {
	var tokens []string
	for _, t := range f {
		tokens = append(tokens, string(t))
	}
	return strings.Join(tokens, ",")
}

// Rule is one record: type, databases, users and so on.
type Rule struct {
	File   string
	Line   int // where it begins
	Fields []Field
}

// String is the rule as a line that needs no other file.
func (r Rule) String() string {
	var fields []string
	for _, f := range r.Fields {
		fields = append(fields, f.String())
	}
	line := strings.Join(fields, " ")
	if strings.HasSuffix(line, `\`) {
		return line + " " // or the next line would continue it
	}
	return line
}

// Read returns the rules of a file and of those that it includes, in order, for that major version.
func Read(path string, major int) ([]Rule, error) { return reader{major: major}.file(path) }

// ReadWithFiles is like Read, and also lists every file that it has read, including path, and
// every directory of include_dir, with a trailing slash.
func ReadWithFiles(path string, major int) (rules []Rule, files []string, err error) {
	rules, err = reader{major: major, files: &files}.file(path)
	return rules, files, err
}

// Parse is like Read, with text as the content of path.
func Parse(text, path string, major int) ([]Rule, error) {
	return reader{major: major}.text(text, path)
}

// maxIncludeDepth is PostgreSQL's limit for nested files.
const maxIncludeDepth = 10

type reader struct {
	major, depth int
	files        *[]string // collects the files that were read, unless it is nil
}

func (r reader) file(path string) ([]Rule, error) {
	if r.depth++; r.depth > maxIncludeDepth+1 {
		return nil, fmt.Errorf("read %s: the files are nested too deeply", path)
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if r.files != nil {
		*r.files = append(*r.files, path)
	}
	return r.text(string(raw), path)
}

func (r reader) text(text, path string) ([]Rule, error) {
	var rules []Rule
	for _, rule := range records(text, path) {
		var err error
		if rule.Fields, err = r.expand(rule.Fields, filepath.Dir(path)); err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", path, rule.Line, err)
		}
		included, err := r.include(rule)
		if err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", path, rule.Line, err)
		}
		rules = append(rules, included...)
	}
	return rules, nil
}

// expand replaces each @file by the tokens of that file.
func (r reader) expand(fields []Field, dir string) ([]Field, error) {
	var expanded []Field
	for _, field := range fields {
		var tokens Field
		for _, t := range field {
			name, isFile := strings.CutPrefix(t.Text(), "@")
			if t.quoted() || !isFile || name == "" {
				tokens = append(tokens, t)
				continue
			}
			lines, err := r.file(resolve(dir, name))
			if err != nil {
				return nil, err
			}
			for _, line := range lines {
				tokens = append(tokens, slices.Concat(line.Fields...)...)
			}
		}
		if len(tokens) > 0 {
			expanded = append(expanded, tokens)
		}
	}
	return expanded, nil
}

// include returns what a record stands for: the rules that it includes, or itself.
func (r reader) include(rule Rule) ([]Rule, error) {
	if len(rule.Fields) == 0 {
		return nil, nil
	}
	if r.major < 16 || len(rule.Fields) != 2 {
		return []Rule{rule}, nil
	}
	path := resolve(filepath.Dir(rule.File), rule.Fields[1][0].Text())
	switch rule.Fields[0][0].Text() {
	case "include":
		return r.file(path)
	case "include_if_exists":
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		return r.file(path)
	case "include_dir":
		return r.folder(path)
	}
	return []Rule{rule}, nil
}

// resolve makes a relative path start at dir.
func resolve(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

func (r reader) folder(dir string) ([]Rule, error) {
	entries, err := os.ReadDir(dir) // sorted by name, as PostgreSQL sorts them
	if err != nil {
		return nil, err
	}
	if r.files != nil {
		*r.files = append(*r.files, dir+"/")
	}
	var rules []Rule
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if strings.HasPrefix(e.Name(), ".") || !strings.HasSuffix(e.Name(), ".conf") {
			continue
		}
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			continue
		}
		more, err := r.file(path)
		if err != nil {
			return nil, err
		}
		rules = append(rules, more...)
	}
	return rules, nil
}

// records joins continued lines and splits them into fields. A backslash continues a comment, too.
func records(text, path string) []Rule {
	var all []Rule
	joined, first := "", 1
	for n, line := range strings.Split(text+"\n", "\n") {
		line, continued := strings.CutSuffix(strings.TrimRight(line, "\r"), `\`)
		if joined += line; continued {
			continue
		}
		all = append(all, Rule{File: path, Line: first, Fields: split(joined)})
		joined, first = "", n+2
	}
	return all
}

// split splits a line into fields. A trailing comma continues a field, even across blanks.
func split(line string) []Field {
	var fields []Field
	for listed := false; ; {
		line = strings.TrimLeft(line, " \t\r,")
		end := tokenEnd(line)
		if end == 0 {
			return fields
		}
		if !listed {
			fields = append(fields, nil)
		}
		last := len(fields) - 1
		fields[last], line = append(fields[last], Token(line[:end])), line[end:]
		listed = strings.HasPrefix(line, ",")
	}
}

func tokenEnd(line string) int {
	inQuotes := false
	for at, c := range []byte(line) {
		if c == '"' {
			inQuotes = !inQuotes
		} else if !inQuotes && strings.IndexByte(" \t\r,#", c) >= 0 {
			return at
		}
	}
	return len(line)
}

// Lines returns the records of a text, one line each, without looking into other files.
func Lines(text string) (lines []string) {
	for _, r := range records(text, "") {
		if len(r.Fields) > 0 {
			lines = append(lines, r.String())
		}
	}
	return lines
}
