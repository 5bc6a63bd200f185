// Command tanist is the agent: it runs beside one PostgreSQL server, keeps it in its cluster, and
// makes it the primary or a standby. It is started like Patroni, with Patroni's configuration file:
//
//	tanist /etc/patroni/patroni.yml
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/tanist-ha/tanist/agent/patroni"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/hinted"
)

func main() {
	patroni.Main() // does not return in the guard, nor in a process that is to become the server

	err := rootCommand(os.Stdout, os.Stderr, os.Environ()).ExecuteContext(context.Background())
	if err != nil {
		time.AfterFunc(printTimeout, func() { os.Exit(1) })
		printError(os.Stderr, err)
		os.Exit(1)
	}
}

// printTimeout keeps a standard error that nobody reads from holding up the exit, and with it the
// agent's restart.
const printTimeout = 2 * time.Second

// printError writes each of joined errors on a line of its own, and its hint, if it has one, below
// it.
func printError(w io.Writer, err error) {
	for _, err := range document.Errors(err) {
		fmt.Fprintf(w, "tanist: %v\n", err)
		if hint := hinted.Hint(err); hint != "" {
			fmt.Fprintf(w, "        %s\n", hint)
		}
	}
}
