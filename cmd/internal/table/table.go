// Package table prints what a cluster looks like, as patronictl does: boxes for people, and formats
// for programs.
package table

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/tanist-ha/tanist/internal/log/printable"
)

// The output formats. Topology is a box, too, with members below those they replicate from.
const (
	Pretty   = "pretty"
	TSV      = "tsv"
	JSON     = "json"
	YAML     = "yaml"
	YML      = "yml"
	Topology = "topology"
)

// ForPeople reports whether a format is read by people, who also get notices below the table.
func ForPeople(format string) bool { return format == Pretty || format == Topology }

// Table is what a command prints. A cell is a string, a number, or a map of tags; an empty cell is
// "".
type Table struct {
	title      string // printed in the top border
	columns    []string
	alignRight map[string]bool // columns aligned to the right
	rows       [][]any
	// hiddenColumns is the number of leading columns that only machine-readable formats show,
	// because the title has the same information.
	hiddenColumns int
	// keepEmpty includes empty cells in JSON and YAML.
	keepEmpty bool
	delimiter string // column separator for tsv, a tab if empty
}

// Without leaves columns out, for narrow output.
func (t Table) Without(columns ...string) Table {
	out := Table{
		title:      t.title,
		alignRight: t.alignRight,
		keepEmpty:  t.keepEmpty,
		delimiter:  t.delimiter,
		rows:       make([][]any, len(t.rows)),
	}
	for i, c := range t.columns {
		if slices.Contains(columns, c) {
			continue
		}
		if i < t.hiddenColumns {
			out.hiddenColumns++
		}
		out.columns = append(out.columns, c)
		for r, row := range t.rows {
			out.rows[r] = append(out.rows[r], row[i])
		}
	}
	return out
}

// Print writes t in one of the formats.
func (t Table) Print(w io.Writer, format string) error {
	switch format {
	case JSON:
		return t.printJSON(w)
	case YAML, YML:
		return t.printYAML(w)
	case TSV:
		return t.printTSV(w)
	}
	return t.printBox(w, format)
}

func (t Table) printTSV(w io.Writer) error {
	delimiter := cmp.Or(t.delimiter, "\t")
	var lines []string
	if t.columns != nil {
		lines = append(lines, joinCells(t.columns, delimiter))
	}
	for _, row := range t.rows {
		cells := make([]string, len(row))
		for i, c := range row {
			text, err := cellText(c, true)
			if err != nil {
				return err
			}
			cells[i] = text
		}
		lines = append(lines, joinCells(cells, delimiter))
	}
	_, err := fmt.Fprintln(w, strings.Join(lines, "\n"))
	return err
}

// printJSON writes one line, an array of objects whose keys keep the order of the columns. Empty
// cells are left out.
func (t Table) printJSON(w io.Writer) error {
	var b bytes.Buffer
	b.WriteByte('[')
	for i, row := range t.rows {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteByte('{')
		first := true
		for j, cell := range row {
			if cell == "" && !t.keepEmpty {
				continue
			}
			if !first {
				b.WriteString(", ")
			}
			first = false
			fmt.Fprintf(&b, "%q: ", t.columns[j])
			e := json.NewEncoder(&b)
			e.SetEscapeHTML(false)
			if err := e.Encode(cell); err != nil {
				return fmt.Errorf("encode %s: %w", t.columns[j], err)
			}
			b.Truncate(b.Len() - 1) // the encoder ends with a line feed
		}
		b.WriteByte('}')
	}
	b.WriteString("]\n")
	_, err := w.Write(b.Bytes())
	return err
}

func (t Table) printYAML(w io.Writer) error {
	rows := make([]map[string]any, 0, len(t.rows))
	for _, row := range t.rows {
		fields := map[string]any{}
		for i, cell := range row {
			if cell != "" || t.keepEmpty {
				fields[t.columns[i]] = yamlCell(cell)
			}
		}
		rows = append(rows, fields)
	}
	text, err := yamlText(rows, false)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(w, text)
	return err
}

// printBox draws the table for people. A cell of several lines puts a rule under each row.
func (t Table) printBox(w io.Writer, format string) error {
	columns := t.columns[t.hiddenColumns:]
	cells := make([][][]string, len(t.rows))
	widths := make([]int, len(columns))
	for i, c := range columns {
		widths[i] = utf8.RuneCountInString(c)
	}
	ruled := false
	for i, row := range t.rows {
		for j, c := range row[t.hiddenColumns:] {
			text, err := cellText(c, format != Pretty)
			if err != nil {
				return err
			}
			lines := strings.Split(text, "\n")
			ruled = ruled || len(lines) > 1
			for _, line := range lines {
				widths[j] = max(widths[j], utf8.RuneCountInString(line))
			}
			cells[i] = append(cells[i], lines)
		}
	}

	rule := boxRule(widths)
	var b strings.Builder
	b.WriteString(withTitle(rule, t.title) + "\n")
	header := make([][]string, len(columns))
	for i, c := range columns {
		header[i] = []string{c}
	}
	t.writeRow(&b, header, widths)
	b.WriteString(rule + "\n")
	for i, row := range cells {
		t.writeRow(&b, row, widths)
		if ruled || i == len(cells)-1 {
			b.WriteString(rule + "\n")
		}
	}
	if len(cells) == 0 {
		b.WriteString(rule + "\n")
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// writeRow writes one row, which is as many lines high as its highest cell.
func (t Table) writeRow(b *strings.Builder, row [][]string, widths []int) {
	height := 0
	for _, cell := range row {
		height = max(height, len(cell))
	}
	for line := range height {
		for i, cell := range row {
			text := ""
			if line < len(cell) {
				text = cell[line]
			}
			pad := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(text))
			if t.alignRight[t.columns[t.hiddenColumns+i]] {
				b.WriteString("| " + pad + text + " ")
			} else {
				b.WriteString("| " + text + pad + " ")
			}
		}
		b.WriteString("|\n")
	}
}

func boxRule(widths []int) string {
	var b strings.Builder
	for _, w := range widths {
		b.WriteString("+" + strings.Repeat("-", w+2))
	}
	return b.String() + "+"
}

// withTitle writes the title over the start of the top border, but never over its last corner.
func withTitle(rule, title string) string {
	runes := []rune(title)
	if len(runes) > len(rule)-2 {
		runes = runes[:len(rule)-2]
	}
	return rule[:1] + string(runes) + rule[1+len(runes):]
}

// multilineCell is a cell of several lines. Machine-readable formats get it as one string.
type multilineCell string

// cellText formats a cell. Tags become YAML, on one line if flow is set. Unprintable characters are
// escaped, because a name or state with a line break would look like another row.
func cellText(cell any, flow bool) (string, error) {
	switch cell := cell.(type) {
	case nil:
		return "None", nil // an SQL null, as patronictl prints it
	case bool:
		return Title(fmt.Sprint(cell)), nil // True, False
	case map[string]any:
		return yamlText(cell, flow)
	case multilineCell:
		parts := strings.Split(string(cell), "\n")
		for i, part := range parts {
			parts[i] = printable.Line(part)
		}
		return strings.Join(parts, "\n"), nil
	}
	return printable.Line(fmt.Sprint(cell)), nil
}

// yamlCell keeps a json.Number from being encoded as a string.
func yamlCell(cell any) any {
	if digits, ok := cell.(json.Number); ok {
		return &yaml.Node{Kind: yaml.ScalarNode, Value: string(digits)}
	}
	return cell
}

// yamlText encodes v with sorted keys and without a final newline.
func yamlText(v any, flow bool) (string, error) {
	var node yaml.Node
	if err := node.Encode(v); err != nil {
		return "", fmt.Errorf("encode as YAML: %w", err)
	}
	if flow {
		node.Style = yaml.FlowStyle
	}
	var b bytes.Buffer
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	if err := e.Encode(&node); err != nil {
		return "", fmt.Errorf("encode as YAML: %w", err)
	}
	return strings.TrimRight(b.String(), "\n"), nil
}
