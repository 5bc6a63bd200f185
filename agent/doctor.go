package agent

import (
	"context"
	"maps"
	"net/http"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/internal/wrapper"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// Inspector gives package agent/patroni access to the local server for its own checks.
func (a *Agent) Inspector() inspection.Server { return a.postgres.Inspector() }

// newDoctor connects the checks of this member to its parts.
func (a *Agent) newDoctor(cfg Config) *doctor.Member {
	m := &doctor.Member{
		Node:         a.node,
		Server:       a.postgres.Inspector(),
		Peers:        cfg.Node.Peers,
		Load:         a.store.Load,
		TryWrite:     func(ctx context.Context) error { return doctor.TryWrite(ctx, cfg.Store, a.store.Prefix()) },
		CheckStart:   cfg.CheckStart,
		CheckStore:   cfg.CheckStore,
		CheckSecrets: cfg.CheckSecrets,
		ExtraNames:   cfg.ExtraNames,
		StoreVoters:  cfg.StoreVoters,
		Files: func() map[string]string {
			api := a.apiTLS.Load()
			files := map[string]string{"restapi": api.CertFile, "restapi-ca": api.CAFile}
			if cfg.CertificateFiles != nil {
				maps.Copy(files, cfg.CertificateFiles())
			}
			return files
		},
	}
	a.apiTLS.Store(&cfg.Server.TLS)
	if client, ok := wrapper.As[*restclient.Client](cfg.Node.Peers); ok {
		m.Get = func(ctx context.Context, to dcs.Member, target string) (int, []byte, error) {
			answer, err := client.ForMember(to.Name).Do(ctx, http.MethodGet, to.Data.APIURL, target, nil)
			return answer.Code, answer.Body, err
		}
	}
	return m
}
