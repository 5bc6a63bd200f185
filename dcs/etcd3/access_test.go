package etcd3_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestTLS: both sides present certificates. A mismatch gives an error with a hint, and renewed
// files are picked up.
//
//evidence:wrong-setting
func TestTLS(t *testing.T) {
	servertest.SkipIfShort(t)
	ca, stranger := authority(t, "ca"), authority(t, "stranger")
	client := issue(t, ca, "client")
	certs := &servertest.TLS{CA: ca.File, Server: issue(t, ca, "server", "127.0.0.1"), Client: client}
	servers := servertest.StartEtcd(t, servertest.EtcdOptions{TLS: certs})
	handle := func(tls *etcd3.TLS, endpoint string) *etcd3.Backend {
		return open(t, etcd3.Config{Endpoints: []string{endpoint}, TLS: tls})
	}
	good := &etcd3.TLS{CAFile: ca.File, CertFile: client.Cert, KeyFile: client.Key}
	put(t, handle(good, servers[0].Endpoint), "/k", "v", nil)
	bare := strings.TrimPrefix(servers[0].Endpoint, "https://")
	put(t, handle(good, bare), "/k", "v", nil)

	mine, theirs := issue(t, stranger, "client"), strings.Replace(servers[0].Endpoint, "127.0.0.1", "localhost", 1)
	const rejected = "the server did not accept the client certificate: check cert and key of the etcd section"
	for name, c := range map[string]struct {
		tls            *etcd3.TLS
		endpoint, hint string
	}{
		"wrong CA": {
			&etcd3.TLS{CAFile: stranger.File, CertFile: client.Cert, KeyFile: client.Key}, servers[0].Endpoint,
			"the server's certificate is not signed by the CA in cacert, or the server has a different tls.secret; " +
				"while you rotate it, keep the old one in tls.previous_secret",
		},
		"another host":   {good, theirs, "the server's certificate does not name this address"},
		"no certificate": {&etcd3.TLS{CAFile: ca.File}, servers[0].Endpoint, rejected},
		"strange cert": {
			&etcd3.TLS{CAFile: ca.File, CertFile: mine.Cert, KeyFile: mine.Key}, servers[0].Endpoint, rejected,
		},
		"http to https": {
			nil, "http://" + bare,
			"the server may speak TLS (use https in the address), or be something other than etcd",
		},
		"file does not exist": {&etcd3.TLS{CAFile: ca.File + ".gone"}, servers[0].Endpoint, ""},
	} {
		t.Run(name, func(t *testing.T) {
			b := handle(c.tls, c.endpoint)
			_, err := b.Read(within(t, short), "/")
			wantError(t, err, dcs.ErrUnavailable, c.hint)
			_, err = b.Apply(within(t, short), dcs.Txn{Do: []dcs.Write{{Key: "/k", Value: []byte("w")}}})
			wantError(t, err, dcs.ErrUnavailable, c.hint)
		})
	}

	t.Run("renewed", func(t *testing.T) {
		own := issue(t, stranger, "renewed")
		b := handle(&etcd3.TLS{CAFile: ca.File, CertFile: own.Cert, KeyFile: own.Key}, servers[0].Endpoint)
		_, err := b.Read(within(t, short), "/")
		wantError(t, err, dcs.ErrUnavailable, "")
		replaceFile(t, own.Key, client.Key)
		replaceFile(t, own.Cert, client.Cert)
		if e := get(t, b, "/k"); e == nil {
			t.Fatal("the key is missing")
		}
	})
}

// replaceFile puts the content of another file in place of file.
func replaceFile(t *testing.T, file, by string) {
	t.Helper()
	raw, err := os.ReadFile(by)
	if err == nil {
		err = os.WriteFile(file+".new", raw, 0o600)
	}
	if err == nil {
		err = os.Rename(file+".new", file)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestPassword: etcd's own authentication, with tokens that expire and are lost.
//
//evidence:wrong-setting
func TestPassword(t *testing.T) {
	servertest.SkipIfShort(t)
	servers := servertest.StartEtcd(t, servertest.EtcdOptions{Args: []string{"--auth-token-ttl=1"}})
	plain := open(t, etcd3.Config{Endpoints: servertest.EtcdEndpoints(servers)})
	user := open(t, etcd3.Config{Endpoints: servertest.EtcdEndpoints(servers), Username: "tanist", Password: "secret"})
	put(t, user, "/service/k", "v", nil) // without authentication on the server, the password is not asked for
	admin := newEtcdClient(t, clientv3.Config{Endpoints: servertest.EtcdEndpoints(servers)})
	enableAuth(t, admin, "tanist", "secret", "/service/")

	_, err := plain.Read(within(t, limit), "/service/")
	wantError(t, err, dcs.ErrUnavailable, "etcd asks for a user: set username and password in the etcd section")
	wrong := open(t, etcd3.Config{Endpoints: servertest.EtcdEndpoints(servers), Username: "tanist", Password: "guess"})
	_, err = wrong.Read(within(t, limit), "/service/")
	wantError(t, err, dcs.ErrUnavailable, "check username and password of the etcd section")
	_, err = wrong.Apply(within(t, limit), dcs.Txn{Do: []dcs.Write{{Key: "/service/k"}}})
	wantError(t, err, dcs.ErrUnavailable, "check username and password of the etcd section")
	_, err = wrong.Watch(within(t, limit), "/service/")
	wantError(t, err, dcs.ErrUnavailable, "check username and password of the etcd section")

	put(t, user, "/service/k", "w", nil)
	_, err = user.Read(within(t, limit), "/other/")
	wantError(t, err, dcs.ErrUnavailable, "grant the etcd user readwrite on the prefix of the namespace")
	_, err = user.Watch(within(t, limit), "/other/")
	wantError(t, err, dcs.ErrUnavailable, "")
	x := session(t, user, 30*time.Second)
	hints, err := user.Watch(within(t, limit), "/service/")
	if err != nil {
		t.Fatal(err)
	}
	v := put(t, user, "/service/leader", "a", x)
	for h := range hints {
		if h.Version == v {
			break
		}
	}
	awaitTokenExpiry(t)
	isLeader := dcs.Txn{If: []dcs.Cond{{Key: "/service/leader", Session: x.ID()}}}
	if _, err := x.Confirm(within(t, limit), isLeader); err != nil {
		t.Fatal(err)
	}
	servers[0].Kill() // tokens live in memory
	if err := servers[0].Restart(within(t, limit)); err != nil {
		t.Fatal(err)
	}
	put(t, user, "/service/leader", "b", x)
	if _, err := x.KeepAlive(within(t, limit)); err != nil {
		t.Fatal(err)
	}
}

// awaitTokenExpiry sleeps past the tokens' TTL of one second. There is no event to wait for.
func awaitTokenExpiry(t *testing.T) {
	t.Helper()
	<-time.After(2500 * time.Millisecond)
}

func enableAuth(t *testing.T, admin *clientv3.Client, user, password, prefix string) {
	t.Helper()
	ctx := within(t, limit)
	steps := []func(context.Context) error{
		func(ctx context.Context) error { _, err := admin.RoleAdd(ctx, "root"); return err },
		func(ctx context.Context) error { _, err := admin.UserAdd(ctx, "root", "root"); return err },
		func(ctx context.Context) error { _, err := admin.UserGrantRole(ctx, "root", "root"); return err },
		func(ctx context.Context) error { _, err := admin.RoleAdd(ctx, "tanist"); return err },
		func(ctx context.Context) error {
			end, readWrite := clientv3.GetPrefixRangeEnd(prefix), clientv3.PermissionType(clientv3.PermReadWrite)
			_, err := admin.RoleGrantPermission(ctx, "tanist", prefix, end, readWrite)
			return err
		},
		func(ctx context.Context) error { _, err := admin.UserAdd(ctx, user, password); return err },
		func(ctx context.Context) error { _, err := admin.UserGrantRole(ctx, user, "tanist"); return err },
		func(ctx context.Context) error { _, err := admin.AuthEnable(ctx); return err },
	}
	for i, step := range steps {
		if err := step(ctx); err != nil {
			t.Fatalf("step %d of enabling authentication: %v", i, err)
		}
	}
}

func TestRefusedConfigurations(t *testing.T) {
	client := newEtcdClient(t, clientv3.Config{Endpoints: []string{"h"}})
	for want, cfg := range map[string]etcd3.Config{
		"a client is given, and endpoints: the client has its own": {Client: client, Endpoints: []string{"h"}},
		"and a discovery domain: the client has its own":           {Client: client, SRV: "example.org"},
		"and certificates: the client has its own":                 {Client: client, TLS: &etcd3.TLS{}},
		"and a user or a password: the client has its own":         {Client: client, Username: "u", Password: "secret"},
		"the client that is given has no endpoints":                {Client: clientv3.NewCtxClient(t.Context())},
		"no endpoint is given":                                     {},
		"unknown scheme ftp":                                       {Endpoints: []string{"ftp://h:1"}},
		"no host and port in it":                                   {Endpoints: []string{"http://"}},
		"user and password are not allowed":                        {Endpoints: []string{"http://u:secret@h:1"}},
		"not a URL":                                                {Endpoints: []string{"http://u:%secret@h:1"}},
		"no host and port in it; write":                            {Endpoints: []string{"u:secret@h:1"}},
		"a password is given without a user name":                  {Endpoints: []string{"h"}, Password: "p"},
		"a user name is given without a password":                  {Endpoints: []string{"h"}, Username: "u"},
		"without a client certificate": {
			Endpoints: []string{"h"}, TLS: &etcd3.TLS{KeyFile: "k"},
		},
	} {
		if _, err := etcd3.New(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		} else if strings.Contains(err.Error(), "secret") {
			t.Errorf("the password is told: %v", err)
		}
	}
}

// A token names a raft index. An etcd that was restored or rebuilt does not reject it, but waits
// until it has reached that index.
//
//evidence:dcs-replaced
func TestTokenFromBeforeAWipe(t *testing.T) {
	servertest.SkipIfShort(t)
	servers := servertest.StartEtcd(t, servertest.EtcdOptions{})
	endpoints := servertest.EtcdEndpoints(servers)
	anonymous := open(t, etcd3.Config{Endpoints: endpoints})
	for range 100 {
		put(t, anonymous, "/service/k", "v", nil)
	}
	enableAuth(t, newEtcdClient(t, clientv3.Config{Endpoints: endpoints}), "tanist", "p", "/service/")
	b := open(t, etcd3.Config{Endpoints: endpoints, Username: "tanist", Password: "p"})
	put(t, b, "/service/k", "v", nil)
	second := "http://" + servertest.Proxy(t, strings.TrimPrefix(endpoints[0], "http://")).Addr()
	var watchers []dcs.Backend
	for _, hosts := range [][]string{endpoints, {endpoints[0], second}} {
		w := open(t, etcd3.Config{Endpoints: hosts, Username: "tanist", Password: "p"})
		put(t, w, "/service/k", "v", nil)
		watchers = append(watchers, w)
	}

	servers[0].Kill()
	if err := errors.Join(servers[0].Wipe(), servers[0].Restart(within(t, limit))); err != nil {
		t.Fatal(err)
	}
	enableAuth(t, newEtcdClient(t, clientv3.Config{Endpoints: endpoints}), "tanist", "p", "/service/")
	for i, w := range watchers {
		if _, err := w.Watch(within(t, limit), "/service/"); err != nil {
			t.Errorf("a watch with %d endpoints: %v", i+1, err)
		}
	}
	for timeout := short; ; timeout += short {
		if _, err := b.Read(within(t, timeout), "/service/"); err == nil {
			return
		} else if timeout > retryTimeout {
			t.Fatal(err)
		}
	}
}

// The check of a lost lease needs no right beyond the keys of the cluster.
func TestLostLeaseOfARestrictedUser(t *testing.T) {
	servertest.SkipIfShort(t)
	endpoints := servertest.EtcdEndpoints(servertest.StartEtcd(t, servertest.EtcdOptions{}))
	enableAuth(t, newEtcdClient(t, clientv3.Config{Endpoints: endpoints}), "tanist", "p", "/service/")
	b := open(t, etcd3.Config{Endpoints: endpoints, Username: "tanist", Password: "p"})
	x := session(t, b, time.Minute)
	if err := x.Close(within(t, limit)); err != nil {
		t.Fatal(err)
	}
	write := dcs.Txn{Do: []dcs.Write{{Key: "/service/leader", Value: []byte("a"), Session: x}}}
	if _, err := b.Apply(within(t, limit), write); !errors.Is(err, dcs.ErrSessionLost) {
		t.Errorf("a write: %v", err)
	}
	held := dcs.Txn{If: []dcs.Cond{{Key: "/service/leader", Session: x.ID()}}}
	if _, err := x.Confirm(within(t, limit), held); !errors.Is(err, dcs.ErrSessionLost) {
		t.Errorf("a confirmation: %v", err)
	}
}
