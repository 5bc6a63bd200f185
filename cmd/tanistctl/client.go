package main

import (
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// restClient returns a client for the REST APIs of the cluster that was read last.
func (a *app) restClient() (*restclient.Client, error) {
	cfg, err := a.configuration()
	if err != nil {
		return nil, err
	}
	client, err := wire.OperatorClient(cfg)
	if err != nil {
		return nil, err
	}
	return client.ForCluster(a.lastRead), nil
}

// leaderFirst lists the members of c with the leader first.
func leaderFirst(c dcs.Cluster) []dcs.Member {
	members := slices.Clone(c.Members)
	slices.SortStableFunc(members, func(x, y dcs.Member) int {
		switch c.LeaderName() {
		case x.Name:
			return -1
		case y.Name:
			return 1
		}
		return 0
	})
	return members
}
