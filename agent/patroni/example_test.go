package patroni_test

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/agent"
	"github.com/tanist-ha/tanist/agent/patroni"
	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/operate"
)

// This is the main function of an agent. It runs the member that a file describes until SIGTERM,
// and logs each change of its role.
func Example() {
	patroni.Main() // the first line of main: this program is its own guard
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	from := config.Options{Path: "/etc/patroni/patroni.yml", Environ: os.Environ()}
	service, err := patroni.NewService(patroni.Config{From: from}, patroni.ServiceOptions{})
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		<-service.Ready()
		for change := range service.Agent().Node().Changes(ctx) {
			log.Printf("this member is now a %s", change.New)
		}
	}()
	switch err := service.Run(ctx); {
	case errors.Is(err, ha.ErrOtherCluster), errors.Is(err, ha.ErrNameTaken):
		log.Fatalf("starting again will not help: %v", err)
	case err != nil:
		log.Fatal(err)
	}
}

// The first host of a new cluster writes its file once, and then runs the member from that file.
func ExampleInit() {
	host := patroni.Host{Name: "node1", Address: "10.0.0.1", Out: os.Stdout}
	if err := patroni.Init(context.Background(), host, patroni.InitOptions{Scope: "batman"}); err != nil {
		log.Fatalf("%v\n%s", err, operate.Hint(err))
	}
}

// Each further host exchanges a token for its file. The token comes from tanistctl token create, or
// from CreateToken of package operate.
func ExampleJoin() {
	host := patroni.Host{Name: "node2", Address: "10.0.0.2", Out: os.Stdout}
	with := patroni.JoinOptions{Member: "10.0.0.1", Token: os.Getenv("TOKEN")}
	if err := patroni.Join(context.Background(), host, with); err != nil {
		log.Fatalf("%v\n%s", err, operate.Hint(err))
	}
}

// This member is not promoted between 9:00 and 17:00. The other members see its tag, so they choose
// another synchronous standby, and do not wait for it in an election.
func ExampleService_Reload() {
	patroni.Main()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	isClosed := func() bool { hour := time.Now().Hour(); return 9 <= hour && hour < 17 }
	var isBarred atomic.Bool
	isBarred.Store(isClosed())
	service, err := patroni.NewService(patroni.Config{
		From: config.Options{Path: "/etc/patroni/patroni.yml"},
		Change: func(c *agent.Config) {
			parse := c.Node.Parse
			c.Node.Parse = func(raw []byte) (ha.Settings, error) {
				s, err := parse(raw)
				s.Tags.NoFailover = s.Tags.NoFailover || isBarred.Load()
				return s, err
			}
		},
	}, patroni.ServiceOptions{})
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		<-service.Ready()
		applied := isBarred.Load()
		for range time.Tick(time.Second) {
			if closed := isClosed(); closed != applied {
				if isBarred.Store(closed); service.Reload() == nil { // an error is logged; try again
					applied = closed
				}
			}
		}
	}()
	if err := service.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
