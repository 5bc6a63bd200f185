package embedetcd

import (
	"net"
	"reflect"

	"go.etcd.io/etcd/server/v3/embed"
	"google.golang.org/grpc"
)

// startWithBoundedClients starts etcd, and bounds the connections of its clients.
//
// etcd takes no listener from outside, and its own bound leaves only 150 files to the rest of the
// process. So ours is put below that one, before the first Accept: etcd calls ServiceRegister, and
// waits for it, before it serves a port.
func startWithBoundedClients(cfg *embed.Config) (*embed.Etcd, error) {
	bounded := make(chan struct{})
	defer close(bounded)
	cfg.ServiceRegister = func(*grpc.Server) { <-bounded }
	e, err := embed.StartEtcd(cfg)
	if err != nil {
		return nil, err
	}
	all := newConnections("clients", e.GetLogger())
	for _, l := range e.Clients {
		if inner := listenerBelowLimit(l); inner != nil {
			*inner = all.bound(*inner)
		} else {
			e.GetLogger().Warn("the number of client connections cannot be limited with this build of etcd")
		}
	}
	return e, nil
}

// listenerBelowLimit returns the exported field of etcd's transport.LimitListener, or nil if l is
// something else. A program that embeds this package may choose a newer etcd.
func listenerBelowLimit(l net.Listener) *net.Listener {
	v := reflect.Indirect(reflect.ValueOf(l))
	if v.Kind() != reflect.Struct || v.Type().Name() != "limitListener" {
		return nil
	}
	field := v.FieldByName("Listener")
	if !field.CanSet() {
		return nil
	}
	inner, _ := reflect.TypeAssert[*net.Listener](field.Addr())
	return inner
}
