package pgbouncer

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// killStale drops the connections that still wait for a former primary. After the loss of its host
// they would hang for minutes, and fill the pool. Idle ones PgBouncer closes itself.
func (p *Pool) killStale(ctx context.Context, host, port string) error {
	servers, err := p.control.run(ctx, "SHOW SERVERS")
	if err != nil {
		return err
	}
	addresses := sync.OnceValue(func() []netip.Addr { return lookUp(ctx, host) }) // clients are waiting
	for _, name := range p.names() {
		stale := slices.DeleteFunc(slices.Clone(servers), func(s row) bool {
			ip, _ := netip.ParseAddr(s["addr"]) // an invalid one matches nothing
			// RECONNECT sets close_needed too, so the address has to differ as well.
			return s["database"] != name || s["close_needed"] != "1" || s["state"] == "idle" || s["state"] == "used" ||
				s["port"] == port && slices.Contains(addresses(), ip.Unmap())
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

// kill ends the server connections of a database by dropping their clients.
func (p *Pool) kill(ctx context.Context, database string, servers []row) error {
	clients, err := p.show(ctx, "CLIENTS", "ptr")
	if err != nil {
		return err
	}
	ids, ok := clientIDs(servers, clients)
	if !ok {
		p.log.Warn("connections to the former primary remain: dropping all clients of the database",
			"database", database)
		_, err = p.control.run(ctx, "KILL "+quote(database))
		return err
	}
	p.log.Warn("connections to the former primary remain: dropping their clients", "database", database,
		"clients", len(ids))
	for _, id := range ids {
		_, err := p.control.run(ctx, "KILL_CLIENT "+id)
		if errors.As(err, &commandError{}) {
			p.log.Warn("a client could not be dropped; it may have left meanwhile", "error", err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// clientIDs returns the clients of the server connections, if all are known. PgBouncer shows none
// for its own checks and for auth_query, and no IDs before 1.24.
func clientIDs(servers []row, clientsByPointer map[string]row) (ids []string, ok bool) {
	for _, s := range servers {
		client := clientsByPointer[s["link"]]
		if client["id"] == "" || client["link"] != s["ptr"] { // a new client may have reused the pointer
			return nil, false
		}
		ids = append(ids, client["id"])
	}
	return ids, true
}

// lookUp returns the addresses of host, a name or an address, that are known in time.
func lookUp(ctx context.Context, host string) []netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	all, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // close_needed decides without an answer
	for i, a := range all {
		all[i] = a.Unmap()
	}
	return all
}
