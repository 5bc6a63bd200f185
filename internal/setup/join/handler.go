package join

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/setup/generate"
	"github.com/tanist-ha/tanist/internal/setup/jointoken"
)

const (
	// maxConcurrent bounds the load that strangers can put on the DCS.
	maxConcurrent  = 4
	requestTimeout = 20 * time.Second
)

// Handler is the member's side of a join.
type Handler struct {
	from   config.Options // the member's own configuration
	store  dcs.Backend
	prefix string // of the cluster's keys
	log    *slog.Logger

	now      func() time.Time
	listEtcd func(ctx context.Context, own *config.Config, probe string) ([]members.Member, error)
	slots    chan struct{}

	strangers, failures throttle
}

// throttle limits how often a stranger can make the member log.
type throttle struct{ last atomic.Int64 }

func (t *throttle) allows(now time.Time) bool {
	last := t.last.Load()
	return now.Unix()-last >= 10 && t.last.CompareAndSwap(last, now.Unix())
}

// NewHandler returns the handler of the member whose configuration is in from.
func NewHandler(from config.Options, store dcs.Backend, prefix string, log *slog.Logger) *Handler {
	return &Handler{
		from: from, store: store, prefix: prefix, log: log,
		now: time.Now, listEtcd: listEtcd, slots: make(chan struct{}, maxConcurrent),
	}
}

// The refusals that anybody can get. They tell nothing about the cluster.
var (
	errClosed      = forAnybody(http.StatusNotFound, "no join token is outstanding", newTokenHint)
	errMalformed   = forAnybody(http.StatusBadRequest, "the request is malformed", "")
	errUnknown     = forAnybody(http.StatusForbidden, "the token is unknown: it may have been revoked", newTokenHint)
	errUnavailable = forAnybody(http.StatusServiceUnavailable, "the member cannot answer now",
		"see its log, and repeat the command")
)

func forAnybody(status int, reason, hint string) *Refusal {
	return &Refusal{Status: status, Reason: reason, Advice: hint, isForAnybody: true}
}

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var req Request
	if json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestBytes)).Decode(&req) != nil {
		req = Request{} // refused below
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	log := h.log.With("client", r.RemoteAddr)
	answer, err := h.serve(ctx, req, log)
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	if err == nil {
		_ = json.NewEncoder(w).Encode(answer) // a host that does not get it asks again
		return
	}
	refusal, ok := errors.AsType[*Refusal](err)
	switch token, _ := jointoken.Parse(req.Token); {
	case !ok:
		if refusal = errUnavailable; h.failures.allows(h.now()) {
			log.Warn("could not answer a request to join", "error", err)
		}
	case !refusal.isForAnybody: // a second use of a token is the only sign that it was stolen
		log.Warn("refused a request to join", "reason", refusal.Reason, "token_id", token.ID())
	case h.strangers.allows(h.now()):
		log.Warn("refused a request to join", "reason", refusal.Reason)
	}
	w.WriteHeader(refusal.Status)
	_ = json.NewEncoder(w).Encode(refusal)
}

func (h *Handler) serve(ctx context.Context, req Request, log *slog.Logger) (Answer, error) {
	if _, err := jointoken.Parse(req.Token); err != nil {
		return Answer{}, errClosed // it costs the DCS nothing, and does not tell whether a token is out
	}
	select {
	case h.slots <- struct{}{}:
		defer func() { <-h.slots }()
	case <-ctx.Done():
		return Answer{}, fmt.Errorf("wait for other requests: %w", ctx.Err())
	}
	for {
		if answer, err := h.redeem(ctx, req, log); !errors.Is(err, dcs.ErrConflict) {
			return answer, err
		}
	}
}

// redeem answers only after the DCS has recorded who gets the answer.
func (h *Handler) redeem(ctx context.Context, req Request, log *slog.Logger) (answer Answer, _ error) {
	records, err := jointoken.Load(ctx, h.store, h.prefix, h.now())
	if err != nil {
		return Answer{}, err
	}
	record, own, err := h.authenticate(records, req)
	if err != nil {
		return Answer{}, err
	}
	if req.Done {
		record.Claim.Done = true
		return Answer{}, records.Save(ctx)
	}
	c := candidate{Request: req, record: record, records: records, own: own}
	if c.etcd, err = h.listEtcd(ctx, own.Config, record.Replaces); err != nil {
		return Answer{}, &Refusal{Status: http.StatusServiceUnavailable, Reason: err.Error(), Advice: "try again"}
	}
	if answer, err = c.admit(ctx); err != nil {
		return Answer{}, err
	}
	record.Claim = jointoken.Claim{Attempt: digest(req.Attempt), Name: c.Name, Address: c.Address, At: h.now().UTC()}
	if err := records.Save(ctx); err != nil {
		return Answer{}, err
	}
	log.Info("gave the configuration to a joining host", "member", c.Name, "address", c.Address, "token_id", record.ID)
	return answer, nil
}

// authenticate returns the record of the request's token, and the configuration that it unlocks.
func (h *Handler) authenticate(
	records *jointoken.Records, req Request,
) (*jointoken.Record, *generate.Source, error) {
	if !records.AnyOutstanding() {
		return nil, nil, errClosed
	}
	token, err := jointoken.Parse(req.Token)
	if err != nil || len(req.Attempt) < minAttemptLength {
		return nil, nil, errMalformed
	}
	if !h.now().Before(token.Expires()) {
		return nil, nil, expired(token)
	}
	record := records.Find(token.ID())
	if record == nil {
		return nil, nil, errUnknown
	}
	// The token must match the secret that is handed out, which may be newer than the one in use.
	own, err := generate.ReadSource(h.from)
	if err == nil {
		err = wire.CheckJoinable(own.Config)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("read this member's configuration: %w", err)
	}
	ca, err := wire.Authority(own.Config)
	if err != nil {
		return nil, nil, err
	}
	switch claim := record.Claim; {
	case !record.Matches(ca, token):
		return nil, nil, errUnknown
	case claim.Done, claim.Attempt != nil && !bytes.Equal(claim.Attempt, digest(req.Attempt)):
		return nil, nil, conflict(newTokenHint, "the token was already used, by %s at %s", claim.Name, claim.Address)
	case req.Done && claim.Attempt == nil:
		return nil, nil, errMalformed
	}
	return record, own, nil
}

func expired(t jointoken.Token) *Refusal {
	at := t.Expires().Format(time.DateTime + " MST")
	return forAnybody(http.StatusForbidden, "the token expired at "+at, newTokenHint)
}

func digest(attempt string) []byte {
	sum := sha256.Sum256([]byte(attempt))
	return sum[:]
}

// listEtcd returns the members of the embedded etcd, and the health of the one named probe.
func listEtcd(ctx context.Context, own *config.Config, probe string) ([]members.Member, error) {
	cfg, e := *own, *own.EmbedEtcd
	cfg.EmbedEtcd = &e
	if err := wire.AsClient(&cfg, own.Name); err != nil { // it adds the members that the file lacks
		return nil, err
	}
	files := &members.TLS{CertFile: e.Cert, KeyFile: e.Key, CAFile: e.CACert}
	cluster, err := members.Open(e.Hosts, files)
	if err != nil {
		return nil, err
	}
	defer cluster.Close()
	all, err := cluster.List(ctx)
	for i := range all {
		if probe != "" && all[i].Name == probe {
			members.Look(ctx, all[i:i+1], files)
		}
	}
	return all, err
}
