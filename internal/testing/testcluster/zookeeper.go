//go:build linux

package testcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/tanist-ha/tanist/internal/testing/launcher"
)

// ZooKeeper is a real ZooKeeper ensemble.
type ZooKeeper struct {
	ensemble
	members []*launcher.ZooKeeper
	dial    dialer
}

// zooKeeperTick is the default of Options.Tick.
const zooKeeperTick = 500 * time.Millisecond

// newZooKeeper configures the servers and does not start them.
func (c *Cluster) newZooKeeper() (*ZooKeeper, error) {
	tick := cmp.Or(c.Tick, zooKeeperTick)
	// With a tick of 2 s, this is the syncLimit of ZooKeeper's sample configuration.
	syncLimit := min(10, int(10*time.Second/tick))
	members, err := launcher.PrepareZooKeeper(c.storeHost(), launcher.ZooKeeperOptions{
		Members: c.Servers,
		Tick:    tick,
		// The limits count ticks, and these ticks are longer than those of the adapter's tests.
		Config: []string{"initLimit=20", "syncLimit=" + strconv.Itoa(syncLimit), "maxSessionTimeout=60000"},
	})
	if err != nil {
		return nil, err
	}
	z := &ZooKeeper{members: members, dial: c.Dial}
	for _, m := range members {
		z.add(m.Server, c.baseSpec)
	}
	return z, nil
}

// Section implements Store.
func (z *ZooKeeper) Section(_ *Node, addresses []string) (string, map[string]any) {
	return "zookeeper", map[string]any{"hosts": addresses}
}

// Leader implements Store.
func (z *ZooKeeper) Leader(ctx context.Context) (int, error) {
	for i, m := range z.members {
		attempt, cancel := context.WithTimeout(ctx, storeRequestTimeout)
		isLeader := m.IsLeader(attempt)
		cancel()
		if isLeader {
			return i, nil
		}
	}
	return 0, errors.New("no ZooKeeper server says that it leads")
}

// Get implements Store.
func (z *ZooKeeper) Get(ctx context.Context, key string) (*KV, error) {
	var kv *KV
	err := z.withClient(ctx, func(client *zk.Conn) error {
		if _, err := client.Sync(key); err != nil && !errors.Is(err, zk.ErrNoNode) {
			return err
		}
		value, stat, err := client.Get(key)
		if errors.Is(err, zk.ErrNoNode) {
			return nil
		}
		if err != nil {
			return err
		}
		kv = &KV{Key: key, Value: string(value)}
		if stat.EphemeralOwner != 0 {
			kv.Session = fmt.Sprintf("0x%x", stat.EphemeralOwner)
		}
		return nil
	})
	return kv, err
}

// Put implements Store.
func (z *ZooKeeper) Put(ctx context.Context, key, value string) error {
	return z.withClient(ctx, func(client *zk.Conn) error {
		_, err := client.Set(key, []byte(value), -1)
		if !errors.Is(err, zk.ErrNoNode) {
			return err
		}
		for i := 1; i < len(key); i++ { // create the parents, from the top
			if key[i] != '/' {
				continue
			}
			_, err := client.Create(key[:i], nil, 0, zk.WorldACL(zk.PermAll))
			if err != nil && !errors.Is(err, zk.ErrNodeExists) {
				return err
			}
		}
		_, err = client.Create(key, []byte(value), 0, zk.WorldACL(zk.PermAll))
		return err
	})
}

// Delete implements Store.
func (z *ZooKeeper) Delete(ctx context.Context, key string) error {
	return z.withClient(ctx, func(client *zk.Conn) error {
		err := client.Delete(key, -1)
		if errors.Is(err, zk.ErrNoNode) {
			return nil
		}
		return err
	})
}

// SessionTTL implements Store. Only the server that the session is connected to lists it.
func (z *ZooKeeper) SessionTTL(ctx context.Context, session string) (time.Duration, error) {
	for _, m := range z.members {
		attempt, cancel := context.WithTimeout(ctx, storeRequestTimeout)
		text, err := m.Command(attempt, "cons")
		cancel()
		if err != nil {
			continue // the session may be on another server
		}
		for line := range strings.Lines(text) {
			if !strings.Contains(line, "sid="+session+",") {
				continue
			}
			_, rest, _ := strings.Cut(line, ",to=")
			to, _, _ := strings.Cut(rest, ",")
			ms, err := strconv.Atoi(to)
			return time.Duration(ms) * time.Millisecond, err
		}
	}
	return 0, nil
}

// Traffic implements Store. ZooKeeper counts packets, including the clients' pings, but not bytes.
func (z *ZooKeeper) Traffic(ctx context.Context, i int) (Traffic, error) {
	ctx, cancel := context.WithTimeout(ctx, storeRequestTimeout)
	defer cancel()
	state, err := z.members[i].Monitor(ctx)
	if err != nil {
		return Traffic{}, err
	}
	n, err := strconv.ParseFloat(state["zk_packets_received"], 64)
	return Traffic{Requests: n, NoBytes: true}, err
}

// withClient runs one operation over a new connection to the first server that responds. The client
// library takes no context, so the connection is closed to end its waits.
func (z *ZooKeeper) withClient(ctx context.Context, operation func(*zk.Conn) error) error {
	_, err := tryEachServer(ctx, z.Addresses(), func(ctx context.Context, address string) (struct{}, error) {
		dial := func(network, address string, _ time.Duration) (net.Conn, error) {
			return z.dial(ctx, network, address)
		}
		client, _, err := zk.Connect([]string{address}, 5*time.Second,
			zk.WithDialer(dial), zk.WithLogger(discardLogger{}))
		if err != nil {
			return struct{}{}, err
		}
		hangUp := sync.OnceFunc(client.Close)
		defer hangUp()
		defer context.AfterFunc(ctx, hangUp)()
		err = operation(client)
		if ctx.Err() != nil {
			err = errors.Join(context.Cause(ctx), err)
		}
		return struct{}{}, err
	})
	return err
}

// discardLogger silences the client library.
type discardLogger struct{}

func (discardLogger) Printf(string, ...any) {}

func (z *ZooKeeper) close() {}
