// Package answer parses PostgreSQL's query results and error codes.
package answer
