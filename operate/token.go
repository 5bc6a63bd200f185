package operate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/setup/jointoken"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

const (
	defaultTokenTTL = time.Hour
	maxTokenTTL     = 7 * 24 * time.Hour
	maxTokens       = 100 // every member reads them with the other keys
)

// CreateTokenOptions are the options of [Cluster.CreateToken].
type CreateTokenOptions struct {
	// Secret is the members' tls.secret. The token does not contain it, and ends with it. A
	// cluster from package clusterfile knows it already.
	Secret string
	// TTL is how long the token is valid: an hour if zero, and at most a week.
	TTL time.Duration
	// Replace names a lost member or witness, whose place the new host takes. Earlier tokens for
	// that name are revoked.
	Replace string
}

// Token describes a join token. It has nothing secret.
type Token struct {
	ID       string     `json:"id"`
	State    TokenState `json:"state"`
	Expires  time.Time  `json:"expires"`
	Replaces string     `json:"replaces,omitempty"`
	// Member and Address are those of the host that has presented the token.
	Member  string `json:"member,omitempty"`
	Address string `json:"address,omitempty"`
}

// TokenState says who can still use a token.
type TokenState string

// The states of a token.
const (
	TokenUnused  TokenState = "unused"  // any host
	TokenClaimed TokenState = "claimed" // only the host that has presented it, to repeat an interrupted join
	TokenUsed    TokenState = "used"    // nobody
)

// CreateToken returns the text with which one host can run tanist join, and its description. Until
// it is used, that text gives as much access as the secret. It cannot be read again later.
func (c *Cluster) CreateToken(ctx context.Context, o CreateTokenOptions) (text string, _ Token, _ error) {
	ttl := cmp.Or(o.TTL, defaultTokenTTL)
	if ttl < time.Second || ttl > maxTokenTTL {
		return "", Token{}, refuse(InvalidOptions, "a token must be valid for between a second and a week")
	}
	if o.Secret == "" && c.file.NotJoinable != nil {
		return "", Token{}, refuseFor(InvalidOptions, c.file.NotJoinable)
	}
	ca, err := authority.New(cmp.Or(o.Secret, c.file.Secret), "")
	if err != nil {
		return "", Token{}, refuseFor(InvalidOptions, err)
	}
	if err := c.checkSecret(ctx, ca); err != nil {
		return "", Token{}, err
	}
	if err := c.checkReplaceable(ctx, o.Replace); err != nil {
		return "", Token{}, err
	}
	token, err := jointoken.New(ca, c.now().Add(ttl))
	if err != nil {
		return "", Token{}, err
	}
	record, err := jointoken.NewRecord(ca, token, o.Replace)
	if err != nil {
		return "", Token{}, err
	}
	if err := c.changeTokens(ctx, func(r *jointoken.Records) error { return c.addToken(r, record) }); err != nil {
		return "", Token{}, err
	}
	return token.Text(), describeToken(record), nil
}

func (c *Cluster) addToken(r *jointoken.Records, record jointoken.Record) error {
	if lost := record.Replaces; lost != "" {
		if m := r.Cluster.Member(lost); m != nil && m.Meta.Session != "" {
			return refuse(WrongState, "%s is still a member of cluster %s", lost, c.name).
				hinted("stop its agent; the member key of a lost machine expires within ttl")
		}
		r.All = slices.DeleteFunc(r.All, func(old jointoken.Record) bool {
			return old.Replaces == lost || old.Claim.Name == lost
		})
	}
	if len(r.All) >= maxTokens {
		return refuse(WrongState, "cluster %s already has %d tokens", c.name, len(r.All)).
			hinted("revoke some with tanistctl token revoke")
	}
	r.All = append(r.All, record)
	return nil
}

// Tokens lists the join tokens that have not expired, the oldest first.
func (c *Cluster) Tokens(ctx context.Context) ([]Token, error) {
	r, err := c.loadTokens(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]Token, len(r.All))
	for i, record := range r.All {
		all[i] = describeToken(record)
	}
	return all, nil
}

// RevokeToken deletes the token with that ID, and returns what it was. Unless its state was
// [TokenUnused], a host has the cluster's secret and passwords already, and keeps them.
func (c *Cluster) RevokeToken(ctx context.Context, id string) (was Token, err error) {
	if jointoken.IsIn(id) { // the refusal below would print it
		return was, refuse(InvalidOptions,
			"give the ID of the token to revoke").hinted("tanistctl token list shows the IDs")
	}
	err = c.changeTokens(ctx, func(r *jointoken.Records) error {
		record := r.Find(id)
		if record == nil {
			return refuse(InvalidOptions, "cluster %s has no token with the ID %s", c.name, id).
				hinted("it may have expired; tanistctl token list shows the IDs")
		}
		was = describeToken(*record)
		r.All = slices.DeleteFunc(r.All, func(each jointoken.Record) bool { return each.ID == id })
		return nil
	})
	return was, err
}

func describeToken(r jointoken.Record) Token {
	t := Token{r.ID, TokenUnused, r.Expires, r.Replaces, r.Claim.Name, r.Claim.Address}
	if r.Claim.Done {
		t.State = TokenUsed
	} else if r.Claim.Attempt != nil {
		t.State = TokenClaimed
	}
	return t
}

func (c *Cluster) loadTokens(ctx context.Context) (*jointoken.Records, error) {
	if _, err := c.load(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	return jointoken.Load(ctx, c.store, c.keys.Prefix(), c.now())
}

// changeTokens applies change to the records, and begins again if somebody else was faster.
func (c *Cluster) changeTokens(ctx context.Context, change func(*jointoken.Records) error) error {
	for {
		r, err := c.loadTokens(ctx)
		if err != nil {
			return err
		}
		if err := change(r); err != nil {
			return err
		}
		short, cancel := context.WithTimeout(ctx, storeTimeout)
		err = r.Save(short)
		cancel()
		if !errors.Is(err, dcs.ErrConflict) {
			return err
		}
	}
}
