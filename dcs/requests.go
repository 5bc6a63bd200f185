package dcs

import "time"

// Alive is the result of a KeepAlive.
type Alive struct {
	Session string // id of the session that our member key is bound to
	// TTL is the smaller of the requested and the granted TTL. It bounds authority (safety 1.3).
	TTL time.Duration
	// Age is how long before this reply the TTL started. 0 means with the call (see Dated).
	Age  time.Duration
	Pace Pace `json:",omitzero"` // timing requirements for renewals
	// Version is the store's version, or 0 if unknown. If it is newer than our Cluster, read again.
	Version Version
	Opened  bool // the session is new (first call, another ttl, or the old one was lost)
}

// KeepAlive asks to prolong this node's session (one for the member key and the leader key),
// opening one if there is none, if it was lost, or if TTL differs from the one it was opened with.
// A new session carries the member key over. While this node holds the leader key, a changed TTL is
// handled by Renew, which moves both keys in one transaction.
type KeepAlive struct {
	TTL    time.Duration
	Member MemberData
}

// Acquire asks for the leader key.
type Acquire struct {
	// Expect is what the decision to race was based on. Any difference is ErrConflict (safety 3.6).
	Expect Expect
	// Takeover, if set, rebinds exactly this incarnation of the key, which an earlier run of this
	// node left (safety 1.6).
	Takeover *Leader
	Member   MemberData
	Timeline uint32 // reserved in the same transaction (see Reserved); 0 for none
}

// Expect holds the versions of the keys that a decision read; zero means "was absent".
type Expect struct {
	Sync, Failsafe, History Version
	Reserved                Version
	// InitializeCreated is the incarnation that /initialize must still have (closed bootstrap,
	// safety 5.3).
	InitializeCreated Version
	IgnoreInitialize  bool // true: do not compare /initialize at all
}

// Held is the leader key as we hold it.
type Held struct {
	Leader Meta          // its incarnation and session
	TTL    time.Duration // the session's TTL; also set with an error if it may have become shorter
	// Age is how long before this reply the TTL started. 0 means with the call (see Dated).
	Age     time.Duration
	Pace    Pace    `json:",omitzero"` // timing requirements for renewals
	Version Version // the store's version
	Unheard bool    // the number of members differs from the last Load, so load again
}

// Renew asks for proof that the leader key is still ours, prolonging its session; a changed Status
// is written in the same transaction, and with Publish the member key. A TTL that differs from the
// session's opens a new session and re-binds member and leader key in one write.
type Renew struct {
	Leader   Meta // as last held
	TTL      time.Duration
	Status   *Status           // written if not nil and different from the last written value
	Failsafe map[string]string // written if not nil and different from the last written value
	Member   MemberData        // written by a rebind, or with Publish
	Publish  bool              // write Member if it differs from the stored value
	Timeline uint32            `json:",omitempty"` // to reserve in the same transaction (see Reserved); 0: none
	// StopsWithin is how soon a guard stops the server without this renewal; 0 if none would. It
	// goes into the [Renewal], and may exceed the session's TTL.
	StopsWithin time.Duration `json:",omitempty"`
}

// Release gives the leader key up, in one transaction with the last status and the member key
// (safety 7.4).
type Release struct {
	Leader Meta
	Status *Status
	Member MemberData
	// Sync, if set, overwrites /sync unconditionally. A Sync without a leader deletes the key.
	Sync *Sync `json:",omitempty"`
	// Restore, if set, is committed with the release, which fails if that request was withdrawn.
	// Status must be nil then, and Sync says only whether /sync exists.
	Restore *RestoreRequest `json:",omitempty"`
	// Upgrade, if set, is committed likewise. Status, Sync and Restore must be nil then.
	Upgrade *UpgradeCommit `json:",omitempty"`
}
