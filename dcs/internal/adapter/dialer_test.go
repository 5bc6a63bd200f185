package adapter_test

import (
	"errors"
	"net"
	"testing"

	"github.com/tanist-ha/tanist/dcs/internal/adapter"
	"github.com/tanist-ha/tanist/dcs/internal/storetest"
)

func TestDialerRotatesOverAddresses(t *testing.T) {
	first, _ := storetest.ListenBeside(t, "127.0.0.1", ":0")
	second, name := storetest.ListenBeside(t, "127.0.0.2", first.Addr().String())
	third, _ := storetest.ListenBeside(t, "127.0.0.3", name)
	names := storetest.NewNames("127.0.0.4", "127.0.0.1", "127.0.0.2") // the first refuses
	d := adapter.Dialer{Net: net.Dialer{Resolver: names.Resolver()}}
	wantServer := func(want net.Listener) {
		t.Helper()
		c, err := d.DialContext(t.Context(), "tcp", name)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if c.RemoteAddr().String() != want.Addr().String() {
			t.Fatalf("connected to %s, want %s", c.RemoteAddr(), want.Addr())
		}
	}
	wantServer(first)
	for range 3 { // several requests may report one failure
		d.Avoid(first.Addr().String())
		wantServer(second)
	}
	d.Avoid(second.Addr().String())
	wantServer(first)
	names.Set("127.0.0.3")
	wantServer(third)
	names.Set()
	var lookup *net.DNSError
	if _, err := d.DialContext(t.Context(), "tcp", name); !errors.As(err, &lookup) {
		t.Errorf("a name without addresses: %v", err)
	}
}
