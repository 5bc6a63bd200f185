package table

import "strings"

// Result is the table of an SQL query: empty values are values there. Without columns it is rows
// alone.
func Result(columns []string, rows [][]any) Table {
	return Table{columns: columns, rows: rows, whole: true}
}

// Delimited is t with another text than a tab between the columns of tsv.
func (t Table) Delimited(by string) Table {
	t.delimiter = by
	return t
}

// delimited joins the cells of a row. A cell that holds the delimiter is quoted as in CSV, and so
// is one that would be taken for quoted. Between tabs a quote means nothing.
func delimited(cells []string, delimiter string) string {
	out := make([]string, len(cells))
	for i, c := range cells {
		if strings.Contains(c, delimiter) || delimiter != "\t" && strings.HasPrefix(c, `"`) {
			c = `"` + strings.ReplaceAll(c, `"`, `""`) + `"`
		}
		out[i] = c
	}
	return strings.Join(out, delimiter)
}
