package setup

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/dns"
	"github.com/tanist-ha/tanist/internal/setup/generate"
)

// checkNetwork finds the addresses and ports with which the member could not work. It leaves out
// PostgreSQL's port, which the distribution's server may still have.
func (h *host) checkNetwork(ctx context.Context, file *generate.File, cfg *config.Config) error {
	_, _, err := file.Load(config.Checks{Ports: true})
	if others := slices.DeleteFunc(document.Errors(err), func(err error) bool {
		problem, ok := errors.AsType[*config.Error](err)
		return ok && problem.Key == "postgresql.listen"
	}); len(others) > 0 {
		return errors.Join(others...)
	}
	if err := h.checkOwnName(ctx, cfg.EmbedEtcd); err != nil {
		return err
	}
	return h.checkPeerNames(ctx, cfg.EmbedEtcd)
}

// checkOwnName does for a host name what binding a port does for an IP address.
func (h *host) checkOwnName(ctx context.Context, e *config.EmbedEtcd) error {
	const hint = "correct --address, or the name's entry in DNS or /etc/hosts"
	listen, own := generate.EtcdAddress(e.ClientListen[0]), generate.EtcdAddress(e.ClientAdvertise[0])
	if _, err := dns.Resolver().LookupHost(ctx, own.Host); err != nil {
		return refuse(hint, "resolve this host's address: %w", err)
	}
	if net.ParseIP(own.Host) != nil || !listen.Wildcard() {
		return nil
	}
	switch err := connectToSelf(ctx, listen.String(), own.String()); {
	case err == nil:
	case h.NoStart: // the agent may run in a container whose ports are not published yet
		h.printf("note: %s does not lead to this host, which it must once the agent runs: %v", own.Host, err)
	default:
		return refuse(hint+"; if NAT hides it only from this host, use --no-start and start the service yourself",
			"%s does not lead to this host: %w", own.Host, err)
	}
	return nil
}

// connectToSelf proves that a connection to address arrives at listen. The host's interfaces would
// not show that behind NAT.
func connectToSelf(ctx context.Context, listen, address string) error {
	l, err := net.Listen("tcp", listen)
	if err != nil {
		return err
	}
	defer l.Close()
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = l.Close() })
	out, err := (&net.Dialer{Resolver: dns.Resolver()}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer out.Close()
	in, err := l.Accept()
	if err != nil {
		return errors.New("another host answers at " + out.RemoteAddr().String())
	}
	return in.Close()
}

// checkPeerNames refuses a host that can resolve no other member. A lost one may have no name left.
func (h *host) checkPeerNames(ctx context.Context, e *config.EmbedEtcd) error {
	peers := slices.DeleteFunc(slices.Clone(e.InitialCluster), func(m config.EtcdMember) bool {
		return m.Name == e.Name
	})
	var failures []error
	for _, m := range peers {
		if _, err := dns.Resolver().LookupHost(ctx, generate.EtcdAddress(m.URL).Host); err != nil {
			failures = append(failures, err)
		}
	}
	if len(peers) > 0 && len(failures) == len(peers) {
		return refuse("add their names to DNS or /etc/hosts", "resolve the members: %w", errors.Join(failures...))
	}
	for _, err := range failures {
		h.printf("note: this host cannot resolve a member: %v", err)
	}
	return nil
}
