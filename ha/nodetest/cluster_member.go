package nodetest

import (
	"context"
	"errors"
	"net/http"
	"sync"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/backup/schedule"
	"github.com/tanist-ha/tanist/rest"
)

// member is a running node of a Cluster, with what it needs.
type member struct {
	node     *ha.Node
	backend  *memory.Backend
	client   *dcs.Client
	isCutOff bool // from the store

	server    *rest.Server  // nil without Options.REST
	handler   *rest.Handler // set before server serves
	served    chan error    // receives the result of Serve
	memoryAPI *memoryAPI    // nil with Options.REST

	scheduler  *schedule.Scheduler
	scheduling sync.WaitGroup

	cancel context.CancelFunc
	done   chan error // receives the result of Run
}

// startMember assembles a node, and runs it.
func (c *Cluster) startMember(name string) (*member, error) {
	m := &member{backend: c.options.Store.Backend()}
	m.client = dcs.NewClient(m.backend, dcs.Options{Scope: c.options.Scope, Name: name})
	if err := c.assemble(m, name); err != nil {
		return nil, errors.Join(err, m.close())
	}
	host := c.Host(name)
	host.PowerOn()
	host.Serve(m.node)
	if m.server != nil {
		m.served = make(chan error, 1)
		go func() { m.served <- m.server.Serve() }()
	} else {
		m.memoryAPI = serveInMemory(m.handler)
		c.mu.Lock()
		c.memoryAPIs[c.memoryAddress(name)] = m.memoryAPI
		c.mu.Unlock()
	}
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel, m.done = cancel, make(chan error, 1)
	go func() { m.done <- m.node.Run(ctx) }()
	m.scheduling.Go(func() { m.scheduler.Run(ctx) })
	return m, nil
}

// assemble creates the node of m, its REST API and its scheduler.
func (c *Cluster) assemble(m *member, name string) (err error) {
	host := c.Host(name)
	cfg := ha.Config{
		Name:            name,
		Scope:           c.options.Scope,
		ConnURL:         "postgres://" + name + ":5432/postgres",
		APIURL:          "http://" + c.memoryAddress(name) + "/patroni",
		BootstrapConfig: []byte(c.options.Config),
		Parse:           func(raw []byte) (ha.Settings, error) { return ha.Merge(ha.DefaultSettings(), raw) },
		Clock:           Clock{},
		Store:           m.client,
		Postgres:        host.Postgres(),
		Peers:           host.Peers(),
		Fence:           ha.Unfenced{},
	}
	if c.options.REST {
		if err := m.listen(c.apiAddresses[name]); err != nil {
			return err
		}
		c.apiAddresses[name] = m.server.Addrs()[0].String()
		cfg.APIURL = "http://" + c.apiAddresses[name] + "/patroni"
	}
	if c.options.Adjust != nil {
		c.options.Adjust(&cfg)
	}
	if m.node, err = ha.NewNode(cfg); err != nil {
		return err
	}
	m.scheduler = c.newScheduler(m, cfg.Logger)
	m.handler, err = rest.NewHandler(rest.Config{
		Node: m.node, Store: m.client, Peers: cfg.Peers, Logger: cfg.Logger,
		Restore: &restorer{host: host, store: m.client}, Upgrade: &upgrader{host: host},
		BackupTool: &c.backups, Reload: func() error { return nil }, // a member has no file
	})
	return err
}

// listen opens the port of the REST API, which the node has to know when it is created. A member
// keeps its last address, as a real one does, unless another program has taken it meanwhile.
func (m *member) listen(lastAddress string) (err error) {
	cfg := rest.ServerConfig{
		Listen:  lastAddress,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { m.handler.ServeHTTP(w, r) }),
	}
	if lastAddress != "" {
		if m.server, err = rest.Listen(context.Background(), cfg); err == nil {
			return nil
		}
	}
	cfg.Listen = "127.0.0.1:0"
	m.server, err = rest.Listen(context.Background(), cfg)
	return err
}

// cutOffStore makes all requests of the node fail, so that it cannot delete its keys.
func (m *member) cutOffStore() {
	m.isCutOff = true
	m.backend.Inject(func(memory.Op) memory.Fate { return memory.Refused })
}

// stop ends the node first: its shutdown needs the store.
func (m *member) stop() error {
	m.cancel()
	err := <-m.done
	m.scheduling.Wait()
	return errors.Join(err, m.close())
}

func (m *member) close() error {
	err := m.client.Close(context.Background())
	if m.isCutOff && errors.Is(err, dcs.ErrUnavailable) {
		err = nil
	}
	if m.server != nil {
		err = errors.Join(err, m.closeAPI())
	}
	if m.memoryAPI != nil {
		err = errors.Join(err, m.memoryAPI.stop())
	}
	return errors.Join(err, m.backend.Close())
}

// closeAPI closes the connections at once, so that no client of a test can delay it.
func (m *member) closeAPI() error {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	err := m.server.Shutdown(ended)
	if errors.Is(err, context.Canceled) {
		err = nil
	}
	if m.served != nil {
		err = errors.Join(err, <-m.served)
	}
	return err
}
