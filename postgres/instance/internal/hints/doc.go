// Package hints gives advice for messages of PostgreSQL and its programs.
package hints

// About is the server that the messages are about.
type About struct {
	DataDir, ConfigDir string
	Port               int
}
