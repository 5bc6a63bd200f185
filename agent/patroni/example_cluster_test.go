package patroni_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/tanist-ha/tanist/agent"
	"github.com/tanist-ha/tanist/agent/patroni"
	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/operate/clusterfile"
)

// This creates a cluster in a temporary directory, runs its first member, and lets a second one
// join. It needs PostgreSQL. A program must call patroni.Main first.
func Example_cluster() {
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "example")
	check(err)
	defer os.RemoveAll(dir)
	host := func(name, address string) patroni.Host { // members on one machine share nothing but ports
		home := filepath.Join(dir, name)
		check(os.Mkdir(home, 0o700))
		return patroni.Host{
			Name: name, Address: address, Memory: 512 << 20,
			File: filepath.Join(home, "patroni.yml"), DataDir: filepath.Join(home, "data"), SocketDir: home,
		}
	}

	a, api := host("a", "127.0.0.2"), freeAddress()
	check(patroni.Init(ctx, a, patroni.InitOptions{Scope: "batman", Environ: []string{
		"PATRONI_RESTAPI_LISTEN=" + api, "PATRONI_POSTGRESQL_LISTEN=" + freeAddress(),
		"PATRONI_EMBEDETCD_PEER_LISTEN=" + freeAddress(), "PATRONI_EMBEDETCD_CLIENT_LISTEN=" + freeAddress(),
	}}))
	primary, stopA := runMember(ctx, a.File)
	defer stopA()
	_, err = primary.Wait(ctx, func(s *ha.Status) bool { return s.Writable(primary.Now()) })
	check(err)
	fmt.Println("a accepts writes")

	cluster, err := clusterfile.Open(ctx, a.File, clusterfile.Options{})
	check(err)
	defer cluster.Close()
	token, _, err := cluster.CreateToken(ctx, operate.CreateTokenOptions{})
	check(err)
	b := host("b", "127.0.0.3")
	check(patroni.Join(ctx, b, patroni.JoinOptions{Member: api, Token: token}))
	standby, stopB := runMember(ctx, b.File)
	defer stopB()
	_, err = standby.Wait(ctx, func(s *ha.Status) bool { return s.Member.ReplicationState == "streaming" })
	check(err)
	fmt.Println("b streams")
	// Output:
	// a accepts writes
	// b streams
}

// runMember runs the member of a file in the background. stop shuts it down cleanly.
func runMember(ctx context.Context, file string) (node *ha.Node, stop func()) {
	service, err := patroni.NewService(patroni.Config{
		From: config.Options{Path: file}, Logger: slog.New(slog.DiscardHandler),
		// An example must not arm the watchdog of the machine.
		Change: func(c *agent.Config) { c.Watchdog.Device = file + ".no-watchdog" },
	}, patroni.ServiceOptions{})
	check(err)
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error)
	go func() { ended <- service.Run(ctx) }()
	select {
	case <-service.Ready():
	case err := <-ended:
		panic(err)
	}
	return service.Agent().Node(), func() { cancel(); check(<-ended) }
}

func freeAddress() string {
	l, err := net.Listen("tcp", "127.0.0.2:0")
	check(err)
	defer l.Close()
	return l.Addr().String()
}

func check(err error) {
	if err != nil {
		panic(fmt.Sprint(err, "\n", operate.Hint(err)))
	}
}
