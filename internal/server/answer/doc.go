// Package answer reads what PostgreSQL answers to a query, and why it refuses one.
package answer
