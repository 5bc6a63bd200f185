package zookeeper

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/go-zookeeper/zk"

	"github.com/tanist-ha/tanist/dcs"
)

// Apply carries out tx. It uses the connection of the session that tx names, because ZooKeeper
// creates ephemeral nodes only for the requesting session.
func (b *Backend) Apply(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	s, err := b.validateTxn(tx)
	if err != nil {
		return dcs.Applied{}, err
	}
	ctx, end, err := b.life.Begin(ctx, "apply")
	if err != nil {
		return dcs.Applied{}, err
	}
	defer end()
	if s != nil {
		return s.apply(ctx, "apply", tx)
	}
	return b.apply(ctx, b.baseLink, "apply", tx, nil)
}

// validateTxn checks tx without reading the store, and returns the session that it needs, if any.
func (b *Backend) validateTxn(tx dcs.Txn) (*session, error) {
	var x *session
	guard := b.guardOf(tx)
	for _, c := range tx.If {
		if err := checkKey(guard, c.Key); err != nil {
			return nil, err
		}
		if c.Absent && (c.Version != 0 || c.Created != 0 || c.Session != "" || c.Value != nil) {
			return nil, fmt.Errorf("zookeeper: a condition requires %s both to be absent and to have a value", c.Key)
		}
	}
	for _, w := range tx.Do {
		if err := checkKey(guard, w.Key); err != nil {
			return nil, err
		}
		if w.Session == nil || w.Delete {
			continue
		}
		s, ok := w.Session.(*session)
		switch {
		case !ok:
			return nil, fmt.Errorf("zookeeper: %s is bound to a session of another kind of store", w.Key)
		case x != nil && x != s:
			return nil, errors.New("zookeeper: one transaction names two sessions: " +
				"ZooKeeper creates nodes only for the requesting session")
		}
		x = s
	}
	return x, nil
}

// guardOf returns the guard that tx must use.
func (b *Backend) guardOf(tx dcs.Txn) string {
	if b.cfg.Namespace == "" {
		return path.Join(b.cfg.Folder, guardName)
	}
	return path.Join(clusterFolderOf(b.cfg.Namespace, tx), guardName)
}

func checkKey(guard, key string) error {
	folder := path.Dir(guard)
	if !strings.HasPrefix(key, folder+"/") || path.Clean(key) != key || isGuard(key) {
		return fmt.Errorf("zookeeper: key %q is not below %s", key, folder)
	}
	return nil
}

// txnOutcome is how one try of a transaction ended.
type txnOutcome struct {
	zxid       int64
	needsRetry bool // another writer was faster, so nothing was written
}

// apply evaluates the conditions and sends the writes, guarded by what it read. It retries while
// other writers are faster. proof, if not nil, records each transaction that the server
// acknowledges.
func (b *Backend) apply(
	ctx context.Context, l *sessionLink, op string, tx dcs.Txn, proof *renewalProof,
) (dcs.Applied, error) {
	try := func(ctx context.Context, c *conn) (txnOutcome, error) { return b.tryTxn(ctx, c, tx, proof) }
	for {
		out, err := sendWithRetry(ctx, l, op, dcs.ErrUnavailable, try)
		switch {
		case err != nil:
			return dcs.Applied{}, err
		case !out.needsRetry:
			return dcs.Applied{Version: dcs.Version(out.zxid)}, nil
		}
	}
}

// lostReplyError marks the error of a write whose outcome is unknown.
type lostReplyError struct{ err error }

func (e *lostReplyError) Error() string { return e.err.Error() }
func (e *lostReplyError) Unwrap() error { return e.err }

// errConflict is a condition that does not hold.
var errConflict = errors.New("the store holds something else")

// tryTxn makes one try: it reads the nodes, evaluates the conditions, and writes.
func (b *Backend) tryTxn(ctx context.Context, c *conn, tx dcs.Txn, proof *renewalProof) (txnOutcome, error) {
	before := proof.now()
	guard := b.guardOf(tx)
	v, err := b.readForTxn(ctx, c, tx, guard)
	if err != nil {
		return txnOutcome{}, err
	}
	proof.recordAck(c, before)
	for _, cond := range tx.If {
		if n, ok := v.nodes[cond.Key]; !condHolds(cond, n, ok && !n.isFolder()) {
			return txnOutcome{}, errConflict
		}
	}
	if len(tx.Do) == 0 {
		return txnOutcome{zxid: v.zxid}, nil
	}
	if _, ok := v.nodes[guard]; !ok {
		return txnOutcome{needsRetry: true}, b.createPath(ctx, c, guard)
	}
	m := b.guardedMulti(tx, guard, v, c.session)
	from := b.tracker.position()
	before = proof.now()
	if err := m.start(ctx, c); err != nil {
		return txnOutcome{}, err
	}
	switch err := m.call.wait(ctx); {
	case isOutdated(err):
		return txnOutcome{needsRetry: true}, nil
	case isRejection(err):
		return txnOutcome{}, fmt.Errorf("write: %w", err)
	case err != nil:
		return txnOutcome{}, &lostReplyError{err}
	}
	proof.recordAck(c, before)
	b.tracker.observe(from, m.call.zxid, v.root)
	return txnOutcome{zxid: m.call.zxid}, nil
}

// condHolds reports whether a node, if there is one, fits a condition.
func condHolds(c dcs.Cond, n node, present bool) bool {
	switch {
	case !present:
		return c.Absent || c.Version == 0 && c.Created == 0 && c.Session == "" && c.Value == nil
	case c.Absent,
		c.Version != 0 && int64(c.Version) != n.stat.Mzxid,
		c.Created != 0 && int64(c.Created) != n.stat.Czxid,
		c.Session != "" && (n.stat.EphemeralOwner == 0 || c.Session != formatSession(n.stat.EphemeralOwner)),
		c.Value != nil && !bytes.Equal(c.Value, n.data):
		return false
	}
	return true
}

// parentFolders lists the folders between the cluster's and a key, the topmost first.
func parentFolders(guard, key string) []string {
	var all []string
	for p := path.Dir(key); p != path.Dir(guard); p = path.Dir(p) {
		all = append([]string{p}, all...)
	}
	return all
}

// guardedMulti turns tx into a multi that succeeds only if nothing has changed since v. It
// checks the guard, which every transaction of this package changes. It also checks the version of
// each node that was read, to catch writers that do not know the guard.
func (b *Backend) guardedMulti(tx dcs.Txn, guard string, v *txnView, session int64) *multi {
	m := &multi{}
	m.set(guard, nil, v.nodes[guard].stat.Version)
	written := map[string]bool{}
	for _, w := range tx.Do {
		written[w.Key] = true
	}
	for _, c := range tx.If {
		if n, ok := v.nodes[c.Key]; ok && !written[c.Key] {
			m.check(c.Key, n.stat.Version)
			written[c.Key] = true
		}
	}
	made := map[string]bool{}
	for _, w := range tx.Do {
		n, there := v.nodes[w.Key]
		owner, flags := int64(0), int32(zk.FlagPersistent)
		if w.Session != nil {
			owner, flags = session, zk.FlagEphemeral
		}
		switch {
		case w.Delete:
			if there && !n.isFolder() {
				m.delete(w.Key, n.stat.Version)
			}
			continue
		case there && n.stat.EphemeralOwner == owner:
			m.set(w.Key, w.Value, n.stat.Version)
			continue
		case there: // a node's session cannot be changed, so recreate the node
			m.delete(w.Key, n.stat.Version)
		}
		for _, p := range parentFolders(guard, w.Key) {
			if _, ok := v.nodes[p]; !there && !ok && !made[p] {
				made[p] = true
				m.create(p, nil, b.cfg.ACL, zk.FlagPersistent)
			}
		}
		m.create(w.Key, w.Value, b.cfg.ACL, flags)
	}
	return m
}

// createPath creates the empty node p and any missing folders above it. It begins at the bottom:
// without the right to create, ZooKeeper refuses even a folder that exists.
func (b *Backend) createPath(ctx context.Context, c *conn, p string) error {
	err := b.createEmpty(ctx, c, p)
	if !errors.Is(err, codeNoNode) || path.Dir(p) == "/" {
		return err
	}
	if err := b.createPath(ctx, c, path.Dir(p)); err != nil {
		return err
	}
	return b.createEmpty(ctx, c, p)
}

// createEmpty creates one node. Another client may do the same concurrently.
func (b *Backend) createEmpty(ctx context.Context, c *conn, p string) error {
	var m multi
	m.create(p, nil, b.cfg.ACL, zk.FlagPersistent)
	if err := m.start(ctx, c); err != nil {
		return err
	}
	if err := m.call.wait(ctx); err != nil && !errors.Is(err, codeNodeExists) {
		return fmt.Errorf("create: %w", err)
	}
	return nil
}
