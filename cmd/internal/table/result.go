package table

import "strings"

// Result is the table of an SQL query. Empty values are kept. Without columns it has no header.
func Result(columns []string, rows [][]any) Table {
	return Table{columns: columns, rows: rows, keepEmpty: true}
}

// Delimited returns t with a different column separator for tsv.
func (t Table) Delimited(by string) Table {
	t.delimiter = by
	return t
}

// joinCells joins the cells of a row. A cell that contains the delimiter is quoted as in CSV. So is
// a cell that starts with a quote, unless the delimiter is a tab.
func joinCells(cells []string, delimiter string) string {
	out := make([]string, len(cells))
	for i, c := range cells {
		if strings.Contains(c, delimiter) || delimiter != "\t" && strings.HasPrefix(c, `"`) {
			c = `"` + strings.ReplaceAll(c, `"`, `""`) + `"`
		}
		out[i] = c
	}
	return strings.Join(out, delimiter)
}
