package zookeeper

import (
	"context"
	"errors"

	"github.com/go-zookeeper/zk"
)

// maxRequestBytes is the servers' default limit (jute.maxbuffer).
const maxRequestBytes = 0xfffff

// multi is a transaction of ZooKeeper.
type multi struct {
	ops   []any // the library's requests, which have no common type
	paths []string
	bytes int // of ops when encoded

	call *call // set by start
}

// add counts the operation's header, path, and version or flags, and moreBytes.
func (m *multi) add(op any, p string, moreBytes int) {
	m.ops, m.paths = append(m.ops, op), append(m.paths, p)
	m.bytes += 17 + len(p) + moreBytes
}

func (m *multi) check(p string, version int32) {
	m.add(&zk.CheckVersionRequest{Path: p, Version: version}, p, 0)
}

func (m *multi) delete(p string, version int32) {
	m.add(&zk.DeleteRequest{Path: p, Version: version}, p, 0)
}

func (m *multi) set(p string, data []byte, version int32) {
	m.add(&zk.SetDataRequest{Path: p, Data: copyValue(data), Version: version}, p, 4+len(data))
}

func (m *multi) create(p string, data []byte, acl []ACL, flags int32) {
	op, size := &zk.CreateRequest{Path: p, Data: copyValue(data), Flags: flags}, 8+len(data)
	for _, a := range acl {
		op.Acl = append(op.Acl, zk.ACL{Perms: int32(a.Perms), Scheme: a.Scheme, ID: a.ID})
		size += 12 + len(a.Scheme) + len(a.ID)
	}
	m.add(op, p, size)
}

// copyValue never returns nil, which the library would store as null instead of an empty value.
func copyValue(data []byte) []byte { return append([]byte{}, data...) }

// start sends m. After an error, nothing was sent.
func (m *multi) start(ctx context.Context, c *conn) (err error) {
	const frameBytes = 17 // the header of the request, and the end of the list
	// A server would hang up, and the library can panic at the end of its buffer.
	if frameBytes+m.bytes > maxRequestBytes {
		return errTooLarge
	}
	m.call, err = c.start(ctx, func() error {
		results, err := c.zk.Multi(m.ops...)
		for i, r := range results {
			if r.Error != nil && i < len(m.paths) { // the later ones only say "rolled back"
				return &rollbackError{m.paths[i], codeOf(r.Error)}
			}
		}
		return err
	})
	return err
}

// rollbackError names the operation for which the server has rolled a multi back.
type rollbackError struct {
	path  string
	cause error
}

func (e *rollbackError) Error() string { return e.path + ": " + e.cause.Error() }
func (e *rollbackError) Unwrap() error { return e.cause }

// isOutdated reports whether a multi has failed because a node has changed since it was read.
func isOutdated(err error) bool {
	return errors.Is(err, codeBadVersion) || errors.Is(err, codeNoNode) || errors.Is(err, codeNodeExists)
}
