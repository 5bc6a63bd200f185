// Command tanistctl shows and manages clusters: it is patronictl for operators of tanist and of
// Patroni, with the same verbs, options, tables and exit codes, and it explains what it sees.
package main

import (
	"bufio"
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
	_ "time/tzdata" // for the backup schedule, on hosts without the database

	"github.com/tanist-ha/tanist/internal/dns"
)

func main() {
	dns.SetDefault()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	a := &app{
		in: bufio.NewReader(os.Stdin), out: os.Stdout, err: os.Stderr,
		environ: os.Environ(), now: time.Now, connect: connect, sql: runSQL,
		installedGlobs: []string{"/etc/tanist/*.yml", "/etc/patroni/*.yml"},
		slowStoreAfter: time.Second,
	}
	restore := enableEscapes()
	code := a.run(ctx, os.Args[1:])
	restore()
	stop()
	os.Exit(code)
}
