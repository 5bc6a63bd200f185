package zookeeper_test

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/zookeeper"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestCachedReads changes nodes with a plain client, which does not write the guard.
func TestCachedReads(t *testing.T) {
	s := startLongSessionServer(t, servertest.ZooKeeperOptions{})
	stranger, _, err := zk.Connect([]string{s.Addr}, time.Minute, zk.WithLogInfo(false))
	must(t, err)
	defer stranger.Close()
	p := proxy(t, s)
	b := open(t, zookeeper.Config{Hosts: []string{p.Addr()}})
	everyone := zk.WorldACL(zk.PermAll)
	put(t, b, "leader", "a", nil)

	t.Run("only changes are read again", func(t *testing.T) {
		put(t, b, "status", "", nil)
		history := strings.Repeat("x", 100_000)
		put(t, b, "history", history, nil)
		get(t, b, "history")
		_, before := p.Bytes()
		for i := range 20 {
			value := []byte(strconv.Itoa(i))
			_, err := stranger.Set(folder+"status", value, -1)
			must(t, err)
			snap, err := b.Read(within(t, limit), folder)
			must(t, err)
			if e := snap.Entries; len(e) != 3 || string(e[0].Value) != history || !bytes.Equal(e[2].Value, value) {
				t.Fatalf("read %d is wrong", i)
			}
		}
		if _, after := p.Bytes(); after-before > int64(5*len(history)) { // a stall may cost the cache
			t.Errorf("20 reads have received %d bytes", after-before)
		}
	})
	t.Run("events are withheld", func(t *testing.T) {
		for _, lost := range [][]string{nil, {folder + "leader"}, {path.Clean(folder)}} {
			before := get(t, b, "leader")
			recreate := func() { // with the same number of writes
				_, err := stranger.Multi(&zk.DeleteRequest{Path: before.Key},
					&zk.CreateRequest{Path: before.Key, Data: before.Value, Acl: everyone})
				must(t, err)
			}
			must(t, b.LoseEvents(within(t, limit), recreate, lost...))
			if get(t, b, "leader").Created == before.Created {
				t.Errorf("without the events of %q, the former key is read", lost)
			}
		}
	})
	t.Run("withheld event beside a late one", func(t *testing.T) {
		p.SetDelay(50 * time.Millisecond)
		defer p.SetDelay(0)
		for lost, late := range map[string]string{"status": "history", "history": "status"} {
			set := func(key string) {
				_, err := stranger.Set(folder+key, []byte(lost), -1)
				must(t, err)
			}
			get(t, b, lost)
			must(t, b.LoseEvents(within(t, limit), func() { set(lost) }, folder+lost))
			set(late)
			if got := get(t, b, lost).Value; string(got) != lost {
				t.Errorf("%s still has the value %.20q", lost, got)
			}
		}
	})
	t.Run("permission is revoked", func(t *testing.T) {
		get(t, b, "leader")
		_, err := stranger.SetACL(folder+"leader", zk.WorldACL(zk.PermAdmin), -1)
		must(t, err)
		if _, err = b.Read(within(t, limit), folder); err == nil || !strings.Contains(err.Error(), "not authorized") {
			t.Errorf("got %v", err)
		}
		_, err = stranger.SetACL(folder+"leader", everyone, -1)
		must(t, err)
		get(t, b, "leader")
	})
	t.Run("short-lived key is hinted", func(t *testing.T) {
		hints, err := b.Watch(within(t, limit), folder)
		must(t, err)
		_, err = stranger.Multi(&zk.CreateRequest{Path: folder + "failover", Acl: everyone},
			&zk.DeleteRequest{Path: folder + "failover"})
		must(t, err)
		if h, isOpen := <-hints; !isOpen || h.Key != "" {
			t.Errorf("hint %+v, open: %t", h, isOpen)
		}
	})
	t.Run("empty value is not null", func(t *testing.T) {
		_, err := b.Apply(within(t, limit), dcs.Txn{Do: []dcs.Write{{Key: folder + "initialize"}}})
		must(t, err)
		if data, _, err := stranger.Get(folder + "initialize"); data == nil || err != nil {
			t.Errorf("got %#v, %v", data, err)
		}
	})
	t.Run("large value is not sent", func(t *testing.T) {
		put(t, b, "history", strings.Repeat("x", 1<<20-1<<10), nil)
		_, err := b.Apply(within(t, limit), putTxn("history", strings.Repeat("x", 1<<20), nil))
		wantError(t, err, dcs.ErrUnavailable, "")
	})
	t.Run("keys change during each round trip", func(t *testing.T) {
		p.SetDelay(20 * time.Millisecond)
		testBusyFolder(t, b, stranger)
	})
}

// testBusyFolder counts up in many keys in turn. At any moment they hold consecutive numbers.
func testBusyFolder(t *testing.T, b dcs.Backend, writer *zk.Conn) {
	const keys, dir = 50, folder + "busy/"
	var all dcs.Txn
	for i := range keys {
		all.Do = append(all.Do, dcs.Write{Key: fmt.Sprint(dir, i), Value: []byte(strconv.Itoa(i))})
	}
	_, err := b.Apply(within(t, limit), all)
	must(t, err)
	ctx, stop := context.WithCancel(within(t, limit))
	var writing sync.WaitGroup
	defer writing.Wait()
	defer stop()
	writing.Go(func() {
		for i := keys; ctx.Err() == nil; i++ {
			if _, err := writer.Set(fmt.Sprint(dir, i%keys), []byte(strconv.Itoa(i)), -1); err != nil {
				t.Errorf("write: %v", err)
				return
			}
		}
	})
	for range 5 {
		snap, err := b.Read(ctx, dir)
		must(t, err)
		var numbers []int
		for _, e := range snap.Entries {
			n, _ := strconv.Atoi(string(e.Value))
			numbers = append(numbers, n)
		}
		if len(numbers) != keys || slices.Max(numbers)-slices.Min(numbers) != keys-1 {
			t.Fatalf("the keys never held %v together", numbers)
		}
	}
}
