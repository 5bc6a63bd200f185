// Controlplane switches a cluster over to a standby, and backs it up.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"

	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/operate/clusterfile"
)

func main() {
	file := flag.String("c", "/etc/patroni/patroni.yml", "the configuration file of any member")
	flag.Parse()
	if err := run(*file); err != nil {
		log.Fatalf("%v\n%s", err, operate.Hint(err))
	}
}

func run(file string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	opened, err := clusterfile.Open(ctx, file, clusterfile.Options{})
	if err != nil {
		return err
	}
	defer opened.Close()
	return switchOverAndBackUp(ctx, opened.Cluster)
}

func switchOverAndBackUp(ctx context.Context, cluster *operate.Cluster) error {
	report := func(p operate.Progress) { log.Printf("%s: %v", p.Kind, p) }
	if err := cluster.Switchover(ctx, operate.HandoverOptions{Progress: report}); err != nil {
		return fmt.Errorf("switch over: %w", err)
	}
	backup, err := cluster.BackUp(ctx, operate.BackUpOptions{Progress: report})
	if err != nil {
		return fmt.Errorf("back up: %w", err)
	}
	log.Printf("%s has taken backup %s", backup.Member, backup.Label)
	return nil
}
