//go:build !unix

package rest

// connectionLimit is how many connections the API keeps open.
func connectionLimit() int { return maxConnections }
