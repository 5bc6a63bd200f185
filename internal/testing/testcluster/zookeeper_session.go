//go:build linux

package testcluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"
)

// EndSession implements Store. ZooKeeper has no command for it, but a client that knows a session's
// ID and password can take the session over and close it. The client library can close only its own
// session, so this uses the wire protocol directly (ConnectRequest and RequestHeader in ZooKeeper's
// zookeeper.jute).
func (z *ZooKeeper) EndSession(ctx context.Context, session string) error {
	id, err := strconv.ParseUint(session, 0, 64)
	if err != nil {
		return err
	}
	// The owner may reconnect and take the session back before it is closed. The server then closes
	// our connection without a reply, so only its refusal of the session shows that it has ended.
	closed, err := z.tryCloseSession(ctx, id, false)
	for err == nil && !closed {
		closed, err = z.tryCloseSession(ctx, id, true)
	}
	return err
}

var errSessionRefused = errors.New("the session is not given to us")

func (z *ZooKeeper) tryCloseSession(ctx context.Context, id uint64, again bool) (closed bool, err error) {
	return tryEachServer(ctx, z.Addresses(), func(ctx context.Context, address string) (bool, error) {
		conn, err := z.dial(ctx, "tcp", address)
		if err != nil {
			return false, err
		}
		defer conn.Close()
		if end, ok := ctx.Deadline(); ok {
			_ = conn.SetDeadline(end)
		}
		closed, err := closeSession(conn, id)
		if again && errors.Is(err, errSessionRefused) {
			return true, nil
		}
		return closed, err
	})
}

// closeSession takes a session over and closes it. It reports whether the server confirmed that.
func closeSession(conn net.Conn, id uint64) (bool, error) {
	password := sessionPassword(id)
	request := binary.BigEndian.AppendUint32(nil, 0)                                            // protocol version
	request = binary.BigEndian.AppendUint64(request, 0)                                         // last zxid seen
	request = binary.BigEndian.AppendUint32(request, uint32((10 * time.Second).Milliseconds())) // timeout
	request = binary.BigEndian.AppendUint64(request, id)
	request = append(binary.BigEndian.AppendUint32(request, uint32(len(password))), password...)
	reply, err := zooKeeperRoundTrip(conn, request)
	if err != nil {
		return false, err
	}
	if len(reply) < 16 || binary.BigEndian.Uint32(reply[4:]) == 0 || binary.BigEndian.Uint64(reply[8:]) != id {
		return false, fmt.Errorf("%w: %#x: %x", errSessionRefused, id, reply)
	}
	const opClose = -11
	request = binary.BigEndian.AppendUint32(nil, 1) // number of the request
	reply, err = zooKeeperRoundTrip(conn, binary.BigEndian.AppendUint32(request, uint32(opClose&0xffffffff)))
	if err == nil && (len(reply) < 16 || binary.BigEndian.Uint32(reply[12:]) != 0) {
		err = fmt.Errorf("the session %#x is not closed: %x", id, reply)
	}
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	return err == nil, err
}

// zooKeeperRoundTrip sends one message and reads one.
func zooKeeperRoundTrip(conn net.Conn, request []byte) ([]byte, error) {
	if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...)); err != nil {
		return nil, err
	}
	var size [4]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		return nil, err
	}
	reply := make([]byte, min(binary.BigEndian.Uint32(size[:]), 1<<20))
	_, err := io.ReadFull(conn, reply)
	return reply, err
}

// sessionPassword computes the password that ZooKeeper gives to a session's owner: 16 bytes from
// java.util.Random, seeded with the ID and a constant (ZooKeeperServer.generatePasswd,
// superSecret).
func sessionPassword(id uint64) []byte {
	const multiplier, mask = 0x5DEECE66D, 1<<48 - 1
	seed := (id ^ 0xB3415C00 ^ multiplier) & mask
	var password []byte
	for range 4 {
		seed = (seed*multiplier + 0xB) & mask
		password = binary.LittleEndian.AppendUint32(password, uint32(seed>>16))
	}
	return password
}
