// Package sqlresult parses PostgreSQL's query results and error codes.
package sqlresult
