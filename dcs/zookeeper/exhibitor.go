package zookeeper

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/internal/reach"
)

// Exhibitor asks Netflix's supervisor of ZooKeeper for the servers of an ensemble. Its Servers is a
// Config.Discover.
type Exhibitor struct {
	Hosts []string // names or addresses where it answers
	Port  int
}

// exhibitorTimeout bounds how long one host is waited for.
const exhibitorTimeout = 3 * time.Second

// Servers queries the hosts in random order until one returns the list.
func (e Exhibitor) Servers(ctx context.Context) ([]string, error) {
	errs := []error{errors.New("cannot get the list of ZooKeeper servers from Exhibitor")}
	for _, i := range rand.Perm(len(e.Hosts)) {
		servers, err := e.queryHost(ctx, net.JoinHostPort(e.Hosts[i], strconv.Itoa(e.Port)))
		if err == nil {
			return servers, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

func (e Exhibitor) queryHost(ctx context.Context, at string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, exhibitorTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+at+"/exhibitor/v1/cluster/list", nil)
	if err != nil {
		return nil, err
	}
	client := &http.Client{Transport: &http.Transport{
		DialContext:       reach.RejectGreeting(new(net.Dialer).DialContext),
		DisableKeepAlives: true,
	}}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answers %s", at, resp.Status)
	}
	var list struct {
		Servers []string `json:"servers"`
		Port    int      `json:"port"`
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&list); err != nil {
		return nil, fmt.Errorf("read the answer of %s: %w", at, err)
	}
	if len(list.Servers) == 0 || list.Port == 0 {
		return nil, fmt.Errorf("%s knows no server", at)
	}
	for i, s := range list.Servers {
		list.Servers[i] = net.JoinHostPort(s, strconv.Itoa(list.Port))
	}
	return list.Servers, nil
}
