// Package etcdsocket carries the request for a recovery or a new address from tanistctl to the
// member of the embedded etcd on the same machine. The socket lies in etcd's data directory, so
// only its owner and root can ask, and a witness needs no REST API.
package etcdsocket

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// Request is one connection's question. Without Confirmed, the member only checks.
type Request struct {
	Confirmed bool `json:"confirmed"`
	IsEmpty   bool `json:"empty,omitempty"` // as in the Plan that was confirmed
	// Move, if set, asks for a new address instead. Releases before 0.7.0 only check a recovery.
	Move *Move `json:"move,omitempty"`
}

// Move asks the member to register its peer addresses.
type Move struct {
	PeerURLs   []string `json:"peer_urls"` // as the configuration file has them now
	IsOnlyCopy bool     `json:"only_copy"` // see embedetcd.MovedMember.Confirm
}

// Plan says what a recovery would do.
type Plan struct {
	Lost []string `json:"lost"` // the members that do not answer
	// IsEmpty says that the member has no data, and would bootstrap an empty DCS.
	IsEmpty bool `json:"empty,omitempty"`
	// IsVoteNeeded says that a Move has changed nothing, because it needs IsOnlyCopy.
	IsVoteNeeded bool `json:"vote_needed,omitempty"`
}

// reply has the plan, or says why there is no recovery.
type reply struct {
	Plan
	Error  string `json:"error,omitempty"`
	IsMove bool   `json:"move,omitempty"` // the member has understood Request.Move
}

// ErrNoMember is returned by Ask if nobody listens.
var ErrNoMember = errors.New("no member of the embedded etcd can be reached on this machine")

const (
	fileName    = "tanist.sock"
	acceptPause = 50 * time.Millisecond
	maxPath     = 100 // of a socket's address, on all systems
)

// withAddress calls f with an address of the socket in dir that is short enough.
func withAddress(dir string, f func(address string) error) error {
	if path := filepath.Join(dir, fileName); len(path) <= maxPath {
		return f(path)
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return f(fmt.Sprintf("/proc/self/fd/%d/%s", d.Fd(), fileName))
}

// Listen replaces the socket in dir, which the caller has locked.
func Listen(dir string) (l *net.UnixListener, err error) {
	err = withAddress(dir, func(address string) error {
		if err := os.Remove(address); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if l, err = net.ListenUnix("unix", &net.UnixAddr{Name: address}); err != nil {
			return err
		}
		l.SetUnlinkOnClose(false) // the next listener may have the name by then
		if err := os.Chmod(address, 0o600); err != nil {
			return errors.Join(err, l.Close())
		}
		return nil
	})
	return l, err
}

// Serve answers each connection in its own goroutine, until l is closed.
func Serve(l net.Listener, answer func(Request) (Plan, error)) error {
	for {
		conn, err := l.Accept()
		if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
			time.Sleep(acceptPause) // the socket must still be there when descriptors are free again
			continue
		}
		if err != nil {
			return err
		}
		go func() {
			defer conn.Close()
			var r Request
			var result reply
			err := json.NewDecoder(conn).Decode(&r)
			if err == nil {
				result.Plan, err = answer(r)
				result.IsMove = r.Move != nil
			}
			if err != nil {
				result.Error = err.Error()
			}
			_ = json.NewEncoder(conn).Encode(result) // the command may have been interrupted
		}()
	}
}

// Ask sends r to the member whose data directory is dir.
func Ask(ctx context.Context, dir string, r Request) (Plan, error) {
	var conn net.Conn
	err := withAddress(dir, func(address string) (err error) {
		conn, err = (&net.Dialer{}).DialContext(ctx, "unix", address)
		return err
	})
	if err != nil {
		return Plan{}, fmt.Errorf("%w: %w", ErrNoMember, err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	var result reply
	if err = json.NewEncoder(conn).Encode(r); err == nil {
		err = json.NewDecoder(conn).Decode(&result)
	}
	if err != nil {
		return Plan{}, fmt.Errorf("the member has not replied: %w (hint: run the command again; it is safe to repeat)",
			errors.Join(context.Cause(ctx), err))
	}
	if r.Move != nil && !result.IsMove {
		return Plan{}, errors.New("the running agent is older than 0.7.0 (hint: upgrade and restart it first)")
	}
	if result.Error != "" {
		return Plan{}, errors.New(result.Error)
	}
	return result.Plan, nil
}
