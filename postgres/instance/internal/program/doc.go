// Package program runs PostgreSQL's programs and the user's scripts, and keeps their last output.
package program
