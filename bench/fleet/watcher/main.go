// Watcher is the smallest program that watches a fleet, so that its memory can be measured. Its
// argument is the address of etcd. For each report it prints a line, and then waits for a byte on
// its input.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/operate"
)

func main() {
	store, err := etcd3.New(etcd3.Config{Endpoints: os.Args[1:]})
	if err != nil {
		log.Fatal(err)
	}
	for change, err := range operate.New(store, operate.Options{}).Watch(context.Background()) {
		if err != nil || change.New == nil {
			log.Fatal("an error, or a removal: ", change.Name, " ", err)
		}
		fmt.Println(change.Name, change.New.Leader)
		if _, err := os.Stdin.Read(make([]byte, 1)); err != nil {
			return
		}
	}
}
