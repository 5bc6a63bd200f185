package jointoken

import (
	"context"
	"crypto/hmac"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

// key holds all records of a cluster, as a JSON list. With a single key, one comparison keeps two
// hosts from taking the same token, and two tokens from taking the same name.
const key = "tokens"

// Record is what the DCS knows about a token. Later releases read it, so the fields stay.
type Record struct {
	ID       string    `json:"id"`
	MAC      []byte    `json:"mac"`
	Expires  time.Time `json:"expires"`
	Replaces string    `json:"replaces,omitempty"` // the member whose place the new host may take
	Claim    Claim     `json:"claim,omitzero"`
}

// Claim binds a token to the host that has presented it.
type Claim struct {
	Attempt []byte    `json:"attempt"` // a digest of the random ID with which that host may ask again
	Name    string    `json:"name"`
	Address string    `json:"address"`
	At      time.Time `json:"at"`
	Done    bool      `json:"done,omitempty"` // the host has saved its configuration
}

// NewRecord returns the record of t. replaces may be empty.
func NewRecord(ca *authority.Authority, t Token, replaces string) (Record, error) {
	mac, err := ca.MAC("join token " + t.Text() + " " + replaces)
	if err != nil {
		return Record{}, fmt.Errorf("sign the token: %w", err)
	}
	return Record{ID: t.ID(), MAC: mac, Expires: t.Expires(), Replaces: replaces}, nil
}

// Matches reports whether r was made for t, with the current secret of ca.
func (r Record) Matches(ca *authority.Authority, t Token) bool {
	want, err := NewRecord(ca, t, r.Replaces)
	return err == nil && hmac.Equal(r.MAC, want.MAC)
}

// Records are the unexpired tokens of a cluster, as they were at one moment.
type Records struct {
	All     []Record
	Cluster dcs.Cluster // the other keys, at the same moment

	store dcs.Backend
	asIs  dcs.Cond
}

// Load reads the records of the cluster whose keys are below prefix.
func Load(ctx context.Context, store dcs.Backend, prefix string, now time.Time) (*Records, error) {
	snapshot, err := store.Read(ctx, prefix)
	if err != nil {
		return nil, fmt.Errorf("read the join tokens: %w", err)
	}
	r := &Records{Cluster: dcs.Decode(prefix, snapshot), store: store, asIs: dcs.Cond{Key: prefix + key, Absent: true}}
	for _, e := range snapshot.Entries {
		if e.Key != r.asIs.Key {
			continue
		}
		r.asIs = dcs.Cond{Key: e.Key, Version: e.Version}
		if json.Unmarshal(e.Value, &r.All) != nil {
			r.All = nil // a damaged list admits nobody, and the next token replaces it
		}
	}
	r.All = slices.DeleteFunc(r.All, func(each Record) bool { return !now.Before(each.Expires) })
	return r, nil
}

// Find returns the record with that ID, or nil.
func (r *Records) Find(id string) *Record {
	if at := slices.IndexFunc(r.All, func(each Record) bool { return each.ID == id }); at >= 0 {
		return &r.All[at]
	}
	return nil
}

// AnyOutstanding reports whether a host could still get the configuration.
func (r *Records) AnyOutstanding() bool {
	return slices.ContainsFunc(r.All, func(each Record) bool { return !each.Claim.Done })
}

// Save writes All. The error wraps dcs.ErrConflict if the records have changed since Load.
func (r *Records) Save(ctx context.Context) error {
	value, err := json.Marshal(r.All)
	write := dcs.Write{Key: r.asIs.Key, Value: value}
	if len(r.All) == 0 {
		write = dcs.Write{Key: r.asIs.Key, Delete: true}
	}
	if err == nil {
		_, err = r.store.Apply(ctx, dcs.Txn{If: []dcs.Cond{r.asIs}, Do: []dcs.Write{write}})
	}
	if err != nil {
		return fmt.Errorf("write the join tokens: %w", err)
	}
	return nil
}
