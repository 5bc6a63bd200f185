//go:build linux

package testcluster

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/launcher"
)

// Etcd is a real etcd cluster of one or more members.
type Etcd struct {
	ensemble
	etcdGateway
}

// newEtcd configures the members and does not start them.
func (c *Cluster) newEtcd() (*Etcd, error) {
	var files *TLSFiles
	var err error
	if c.EtcdTLS != nil {
		if files, err = c.EtcdTLS(c.Authority, c.Address); err != nil {
			return nil, err
		}
	}
	e := &Etcd{}
	if e.etcdGateway, err = newEtcdGateway(files, c.Dial); err != nil {
		return nil, err
	}
	var args []string
	if ms := int(c.Election.Milliseconds()); ms > 0 {
		args = []string{"--election-timeout", strconv.Itoa(ms), "--heartbeat-interval", strconv.Itoa(ms / 10)}
	}
	members, err := launcher.PrepareEtcd(c.storeHost(), launcher.EtcdOptions{
		Members: c.Servers,
		Tool:    c.EtcdTool,
		Args:    append(args, c.EtcdArgs...),
		TLS:     (*launcher.TLSFiles)(files),
		Client:  e.http,
	})
	if err != nil {
		return nil, err
	}
	for _, m := range members {
		e.add(m.Server, c.baseSpec)
		e.addresses = append(e.addresses, m.Address)
	}
	return e, nil
}

// Section implements Store. If addresses are only some of the members, the agent is told not to
// discover the others.
func (e *Etcd) Section(_ *Node, addresses []string) (string, map[string]any) {
	section := map[string]any{"hosts": strings.Join(addresses, ",")}
	if !slices.Equal(addresses, e.addresses) {
		section["use_proxies"] = true
	}
	return "etcd3", section
}
