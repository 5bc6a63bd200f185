package pgbouncer

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"
)

// killStale drops the connections that still wait for a former primary. After the loss of its host
// they would hang for minutes, and fill the pool. Idle ones PgBouncer closes itself.
func (p *Pool) killStale(ctx context.Context, host, port string) error {
	servers, err := p.control.run(ctx, "SHOW SERVERS")
	if err != nil {
		return err
	}
	for _, name := range p.names() {
		stale := slices.DeleteFunc(slices.Clone(servers), func(s row) bool {
			// RECONNECT sets close_needed too, so the address has to differ as well.
			return s["database"] != name || s["close_needed"] != "1" || s["state"] == "idle" || s["state"] == "used" ||
				s["port"] == port && isAddressOf(ctx, host, s["addr"])
		})
		if len(stale) == 0 {
			continue
		}
		if err := p.kill(ctx, name, stale); err != nil {
			return err
		}
	}
	return nil
}

// kill ends the server connections of a database by dropping their clients. PgBouncer can drop a
// single client since 1.24. A connection that is still logging in has none, and holds up the pool.
func (p *Pool) kill(ctx context.Context, database string, servers []row) error {
	clients, err := p.show(ctx, "CLIENTS", "ptr")
	if err != nil {
		return err
	}
	idOf := func(server row) string { return clients[server["link"]]["id"] }
	if !slices.ContainsFunc(servers, func(s row) bool { return idOf(s) == "" }) {
		p.log.Warn("connections to the former primary remain: dropping their clients", "database", database,
			"clients", len(servers))
		for _, s := range servers {
			_, err := p.control.run(ctx, "KILL_CLIENT "+idOf(s))
			if errors.As(err, &commandError{}) {
				p.log.Warn("a client could not be dropped; it may have left meanwhile", "error", err)
			} else if err != nil {
				return err
			}
		}
		return nil
	}
	p.log.Warn("connections to the former primary remain: dropping all clients of the database", "database", database)
	_, err = p.control.run(ctx, "KILL "+quote(database))
	return err
}

// isAddressOf reports whether host, a name or an address, is known to have the address ip.
func isAddressOf(ctx context.Context, host, ip string) bool {
	ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	want, _ := netip.ParseAddr(ip)                             // an invalid one matches nothing
	all, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // close_needed decides without an answer
	return slices.ContainsFunc(all, func(a netip.Addr) bool { return a.Unmap() == want.Unmap() })
}
