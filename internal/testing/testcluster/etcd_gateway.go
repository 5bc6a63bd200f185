//go:build linux

package testcluster

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// etcdGateway uses the JSON gateway of etcd members, so that the harness needs no etcd client.
type etcdGateway struct {
	scheme    string
	http      *http.Client
	addresses []string
	// rootPassword is set once etcd requires authentication.
	rootPassword string
}

// newEtcdGateway returns a gateway without addresses. files is nil for plain HTTP.
func newEtcdGateway(files *TLSFiles, dial dialer) (etcdGateway, error) {
	transport := &http.Transport{DialContext: dial, DisableCompression: true}
	g := etcdGateway{scheme: "http", http: &http.Client{Transport: transport}}
	if files == nil {
		return g, nil
	}
	var err error
	g.scheme = "https"
	transport.TLSClientConfig, err = files.Client()
	return g, err
}

// forMember returns a gateway that uses only the member at address.
func (g etcdGateway) forMember(address string) etcdGateway {
	g.addresses = []string{address}
	return g
}

func (g etcdGateway) close() { g.http.CloseIdleConnections() }

// Get implements Store. It is linearizable.
func (g etcdGateway) Get(ctx context.Context, key string) (*KV, error) {
	kvs, err := g.readRange(ctx, map[string]any{"key": b64(key)})
	if err != nil || len(kvs) == 0 {
		return nil, err
	}
	return &kvs[0], nil
}

// Below reads all keys below folder in one revision. folder has no trailing slash.
func (g etcdGateway) Below(ctx context.Context, folder string) ([]KV, error) {
	return g.readRange(ctx, map[string]any{"key": b64(folder + "/"), "range_end": b64(folder + "0")}) // 0 follows /
}

// Put implements Store.
func (g etcdGateway) Put(ctx context.Context, key, value string) error {
	return g.call(ctx, "/v3/kv/put", map[string]any{"key": b64(key), "value": b64(value)}, nil)
}

// Delete implements Store.
func (g etcdGateway) Delete(ctx context.Context, key string) error {
	return g.call(ctx, "/v3/kv/deleterange", map[string]any{"key": b64(key)}, nil)
}

func (g etcdGateway) readRange(ctx context.Context, query map[string]any) ([]KV, error) {
	var reply struct {
		KVs []struct {
			Key, Value []byte
			Lease      int64 `json:",string"`
		}
	}
	if err := g.call(ctx, "/v3/kv/range", query, &reply); err != nil {
		return nil, err
	}
	var kvs []KV
	for _, kv := range reply.KVs {
		one := KV{Key: string(kv.Key), Value: string(kv.Value)}
		if kv.Lease != 0 {
			one.Session = strconv.FormatInt(kv.Lease, 16)
		}
		kvs = append(kvs, one)
	}
	return kvs, nil
}

// SessionTTL implements Store.
func (g etcdGateway) SessionTTL(ctx context.Context, session string) (time.Duration, error) {
	lease, err := strconv.ParseInt(session, 16, 64)
	if err != nil {
		return 0, err
	}
	var reply struct {
		GrantedTTL int `json:"grantedTTL,string"`
	}
	err = g.call(ctx, "/v3/lease/timetolive", map[string]any{"ID": strconv.FormatInt(lease, 10)}, &reply)
	return time.Duration(reply.GrantedTTL) * time.Second, err
}

// EndSession implements Store: etcdctl lease revoke.
func (g etcdGateway) EndSession(ctx context.Context, session string) error {
	lease, err := strconv.ParseInt(session, 16, 64)
	if err != nil {
		return err
	}
	return g.call(ctx, "/v3/lease/revoke", map[string]any{"ID": strconv.FormatInt(lease, 10)}, nil)
}

// Leader implements Store.
func (g etcdGateway) Leader(ctx context.Context) (int, error) {
	for i, a := range g.addresses {
		id, leader, err := g.forMember(a).status(ctx)
		if err == nil && id == leader {
			return i, nil
		}
	}
	return 0, errors.New("no etcd member says that it leads")
}

// status returns the ID of a member and the ID of the leader that it knows.
func (g etcdGateway) status(ctx context.Context) (id, leader string, err error) {
	var reply struct {
		Header struct {
			Member string `json:"member_id"`
		}
		Leader string
	}
	err = g.call(ctx, "/v3/maintenance/status", map[string]any{}, &reply)
	return reply.Header.Member, reply.Leader, err
}

// MoveLeader transfers etcd's leadership to the member at address, which need not belong to a node.
// It fails after some seconds if an agent's own transfer overtakes it, so callers should retry.
func (g etcdGateway) MoveLeader(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	id, leader, err := g.forMember(address).status(ctx)
	if err != nil || id == leader {
		return err
	}
	from, err := g.Leader(ctx)
	if err != nil {
		return err
	}
	current := g.forMember(g.addresses[from])
	return current.call(ctx, "/v3/maintenance/transfer-leadership", map[string]any{"targetID": id}, nil)
}

// SetQuotaAlarm raises or disarms the alarm NOSPACE, which a member raises when its database has
// reached the quota. While it lasts, etcd refuses writes and renews leases.
func (g etcdGateway) SetQuotaAlarm(ctx context.Context, server int, isRaised bool) error {
	id, _, err := g.forMember(g.addresses[server]).status(ctx)
	if err != nil {
		return err
	}
	request := map[string]any{"action": "DEACTIVATE", "memberID": id, "alarm": "NOSPACE"}
	if isRaised {
		request["action"] = "ACTIVATE"
	}
	return g.call(ctx, "/v3/maintenance/alarm", request, nil)
}

// call sends one request to the first member that responds.
func (g etcdGateway) call(ctx context.Context, path string, body, reply any) error {
	token, errLogin := g.logIn(ctx)
	send, err := json.Marshal(body)
	if err := errors.Join(errLogin, err); err != nil {
		return err
	}
	raw, err := tryEachServer(ctx, g.addresses, func(ctx context.Context, address string) ([]byte, error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, g.scheme+"://"+address+path, bytes.NewReader(send))
		if err != nil {
			return nil, err
		}
		if token != "" {
			req.Header.Set("Authorization", token)
		}
		return fetch(g.http, req)
	})
	if err != nil || reply == nil {
		return err
	}
	return json.Unmarshal(raw, reply)
}

// Traffic implements Store. Requests are the messages that the member has received from its
// clients: one for each plain request, one for each message on a stream (a keepalive, a new watch).
func (g etcdGateway) Traffic(ctx context.Context, member int) (Traffic, error) {
	t := Traffic{ByMethod: map[string]float64{}}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, g.scheme+"://"+g.addresses[member]+"/metrics", nil)
	if err != nil {
		return t, err
	}
	raw, err := fetch(g.http, req)
	if err != nil {
		return t, err
	}
	err = forEachSample(raw, func(name string, value float64) {
		switch {
		case strings.HasPrefix(name, "grpc_server_msg_received_total{"):
			t.Requests += value
			t.ByMethod[labelValue(name, "grpc_method")] += value
		case name == "etcd_network_client_grpc_sent_bytes_total":
			t.Sent = value
		case name == "etcd_network_client_grpc_received_bytes_total":
			t.Received = value
		}
	})
	return t, err
}

func b64(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
