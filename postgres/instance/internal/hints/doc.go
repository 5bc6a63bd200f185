// Package hints gives advice for messages of PostgreSQL and its programs.
package hints

// Server is the server that the messages are about.
type Server struct {
	DataDir, ConfigDir string
	Port               int
}
