//go:build linux

package testcluster

import (
	"context"
	"strings"
)

// EtcdUser may read and write the keys that begin with one of its prefixes.
type EtcdUser struct {
	Name, Password string
	Prefixes       []string
}

type etcdRequest struct {
	path string
	body map[string]any
}

// EnableAuth makes etcd require authentication. The harness logs in as root from then on. It may
// be repeated after an error, and after the members were wiped.
func (e *Etcd) EnableAuth(ctx context.Context, rootPassword string, users ...EtcdUser) error {
	var requests []etcdRequest
	for _, u := range append(users, EtcdUser{Name: "root", Password: rootPassword}) {
		requests = append(requests, u.creation()...)
	}
	e.rootPassword = rootPassword
	for _, r := range append(requests, etcdRequest{"/v3/auth/enable", map[string]any{}}) {
		if err := e.call(ctx, r.path, r.body, nil); err != nil && !strings.Contains(err.Error(), "already exists") {
			return err
		}
	}
	return nil
}

// creation adds the user, and a role of the same name.
func (u EtcdUser) creation() []etcdRequest {
	requests := []etcdRequest{
		{"/v3/auth/user/add", map[string]any{"name": u.Name, "password": u.Password}},
		{"/v3/auth/role/add", map[string]any{"name": u.Name}},
		{"/v3/auth/user/grant", map[string]any{"user": u.Name, "role": u.Name}},
	}
	for _, prefix := range u.Prefixes {
		end := []byte(prefix)
		end[len(end)-1]++
		keys := map[string]any{"permType": "READWRITE", "key": b64(prefix), "range_end": end}
		requests = append(requests, etcdRequest{"/v3/auth/role/grant", map[string]any{"name": u.Name, "perm": keys}})
	}
	return requests
}

// logIn returns a new token, because a restart of etcd invalidates the old ones. The token is empty
// if etcd needs none.
func (g etcdGateway) logIn(ctx context.Context) (string, error) {
	if g.rootPassword == "" {
		return "", nil
	}
	credentials := map[string]any{"name": "root", "password": g.rootPassword}
	g.rootPassword = ""
	var reply struct{ Token string }
	err := g.call(ctx, "/v3/auth/authenticate", credentials, &reply)
	if err != nil && strings.Contains(err.Error(), "authentication is not enabled") {
		return "", nil
	}
	return reply.Token, err
}
