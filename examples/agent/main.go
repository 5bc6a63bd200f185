// Agent creates or joins a PostgreSQL cluster with TLS, and runs this host's member.
package main

import (
	"context"
	"flag"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/tanist-ha/tanist/agent/patroni"
	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/operate"
)

func main() {
	// This call must come first. The program is started a second time as the guard, which stops
	// PostgreSQL if the agent is killed or hangs.
	patroni.Main()

	if err := run(); err != nil {
		log.Fatalf("%v\n%s", err, operate.Hint(err))
	}
}

func run() error {
	host := patroni.Host{Out: os.Stdout}
	flag.StringVar(&host.File, "config", "/etc/patroni/patroni.yml", "the configuration file")
	flag.StringVar(&host.Name, "name", "", "the new member's name")
	flag.StringVar(&host.Address, "address", "", "the new member's address")
	flag.StringVar(&host.DataDir, "data-dir", "", "the new member's data directory")
	flag.StringVar(&host.SocketDir, "socket-dir", "", "the new member's directory for Unix sockets")
	scope := flag.String("init", "", "write the file of a new cluster with this name")
	member := flag.String("join", "", "get the file from the member at this address, with $TOKEN")
	check := flag.Bool("check-reexec", false, "used by tanistctl reexec")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	cfg := patroni.Config{From: config.Options{Path: host.File}}
	switch {
	case *check:
		return patroni.CheckReexec(ctx, cfg)
	case *scope != "":
		return patroni.Init(ctx, host, patroni.InitOptions{Scope: *scope, Environ: os.Environ()})
	case *member != "":
		return patroni.Join(ctx, host, patroni.JoinOptions{Member: *member, Token: os.Getenv("TOKEN")})
	}
	service, err := patroni.NewService(cfg, patroni.ServiceOptions{Reexec: true})
	if err != nil {
		return err
	}
	return service.Run(ctx)
}
