//go:build linux

package soak

import (
	"context"
	"errors"
	"os"
	"strings"
)

func needsAddressUpdate(c *cluster, ctx context.Context) error {
	return c.checkHelpNames(ctx, "update-address", c.Programs.Tanistctl(), "etcd")
}

// changeAddress moves a standby to another address, and back, where the clients know it.
func (c *cluster) changeAddress(ctx context.Context) error {
	m := c.anyStandby()
	// Each host has its own second address, which the others may still have in their ARP caches.
	elsewhere := m.Host + "0"
	move := func(from, to string) step {
		renumber := func(context.Context) error {
			text, err := os.ReadFile(m.ConfigFile)
			if err != nil {
				return err
			}
			err = errors.Join(m.RemoveAddress(from), m.AddAddress(to))
			for _, peer := range append(m.Others(), nil) { // the static neighbours went with the address
				err = errors.Join(err, c.Deliver(m.Node, peer))
			}
			return errors.Join(err, m.WriteConfigText(strings.ReplaceAll(string(text), from+":", to+":")))
		}
		return sequence(stopService(m), renumber, startService(m))
	}
	update := c.awaiting("etcd to take the address",
		c.command(m, c.Programs.Tanistctl(), "-c", m.ConfigFile, "etcd", "update-address"))
	// The fault strikes only on the way back, as the harness would not find a primary elsewhere.
	return runSteps(ctx, move(m.Host, elsewhere), update, c.AwaitEtcdMembers,
		move(elsewhere, m.Host), c.repeatable(update), c.AwaitEtcdMembers)
}
