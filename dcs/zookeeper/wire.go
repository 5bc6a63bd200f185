package zookeeper

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Limits of a packet from the server. A larger length is really the start of another protocol.
const (
	maxHandshakeBytes = 1 << 10
	maxReplyBytes     = 16 << 20
)

// The operations that wire tells apart (org.apache.zookeeper.ZooDefs.OpCode).
const (
	opGetData      = 4
	opPing         = 11
	opGetChildren2 = 12
	opMulti        = 14
	opSetWatches   = 101
)

// wire is the socket that the library gets. It does what the library has no option for: it resumes
// a session, drops pings, checks lengths before they are allocated, and reads the header of each
// reply. It relies on the library writing one whole packet with each call.
type wire struct {
	net.Conn
	resume  sessionInfo
	granted chan sessionInfo
	end     context.CancelCauseFunc

	// turn is held from the call of the library until its request is written. So requests keep
	// their order, and the packet that is written belongs to next.
	turn chan struct{}
	next atomic.Pointer[call]

	handshakeSent, handshakeRead bool
	in                           *bufio.Reader
	unread                       bytes.Reader // the rest of the current packet

	mu        sync.Mutex
	pending   map[uint32]*call // by xid
	zxid      int64            // of the last reply
	repliedAt time.Time
}

// Write reports no error, because the library would then answer the request twice, and can block on
// that. It learns of the failure from Read.
func (w *wire) Write(packet []byte) (int, error) {
	if !w.handshakeSent {
		w.handshakeSent = true
		w.send(w.withSession(packet))
		return len(packet), nil
	}
	xid, op := binary.BigEndian.Uint32(packet[4:]), binary.BigEndian.Uint32(packet[8:])
	if op == opPing || op == opSetWatches { // the library's own requests would extend the session
		return len(packet), nil
	}
	if r := w.next.Swap(nil); r != nil {
		w.mu.Lock()
		r.op, w.pending[xid] = op, r
		w.mu.Unlock()
		w.send(packet)
		<-w.turn
	}
	return len(packet), nil
}

func (w *wire) send(packet []byte) {
	if _, err := w.Conn.Write(packet); err != nil {
		w.fail(fmt.Errorf("the connection broke: %w", err))
	}
}

// withSession puts the session to resume into a ConnectRequest. Its lastZxidSeen stays 0: a barrier
// precedes each read, and a restored server must still accept us.
func (w *wire) withSession(request []byte) []byte {
	request = append(bytes.Clone(request), 0) // not read-only; a server warns if this is missing
	binary.BigEndian.PutUint32(request, uint32(len(request)-4))
	binary.BigEndian.PutUint64(request[20:], uint64(w.resume.session))
	copy(request[32:], w.resume.password)
	return request
}

// Read passes on one checked packet at a time.
func (w *wire) Read(p []byte) (int, error) {
	if w.unread.Len() == 0 {
		read := w.readReply
		if !w.handshakeRead {
			w.handshakeRead, read = true, w.readHandshake
		}
		if err := read(); err != nil {
			w.fail(err)
			return 0, err
		}
	}
	return w.unread.Read(p)
}

// readPacket fills unread, and returns the packet without its length.
func (w *wire) readPacket(least, most uint32) ([]byte, error) {
	head, err := w.in.Peek(4)
	if err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head)
	if n < least || n > most {
		return nil, errNotZooKeeper
	}
	packet := make([]byte, 4+n)
	_, err = io.ReadFull(w.in, packet)
	w.unread.Reset(packet)
	return packet[4:], err
}

// readHandshake reads a ConnectResponse: protocol version, timeout, session and password.
func (w *wire) readHandshake() error {
	const passwordAt = 20
	p, err := w.readPacket(passwordAt, maxHandshakeBytes)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errHungUp
	} else if err != nil {
		return err
	}
	timeout, session := int32(binary.BigEndian.Uint32(p[4:])), int64(binary.BigEndian.Uint64(p[8:]))
	const passwordBytes = 16
	switch {
	case binary.BigEndian.Uint32(p[16:]) != passwordBytes || len(p) < passwordAt+passwordBytes:
		return errNotZooKeeper
	case session == 0 || timeout <= 0 || w.resume.session != 0 && session != w.resume.session:
		return errExpired
	}
	w.granted <- sessionInfo{session, p[passwordAt:][:passwordBytes], time.Duration(timeout) * time.Millisecond}
	return nil
}

// readReply reads an event, or a reply, whose header it gives to its call: xid, zxid and error.
func (w *wire) readReply() error {
	const headerBytes = 16
	p, err := w.readPacket(headerBytes, maxReplyBytes)
	if err != nil {
		return fmt.Errorf("the connection broke: %w", err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	xid, body := binary.BigEndian.Uint32(p), p[headerBytes:]
	r := w.pending[xid]
	if r == nil {
		return nil
	}
	code := errorCode(binary.BigEndian.Uint32(p[12:]))
	if code == 0 && !isPlausible(r.op, body) {
		return errNotZooKeeper
	}
	delete(w.pending, xid)
	r.zxid, r.code = int64(binary.BigEndian.Uint64(p[4:])), code
	clear(p[4:12]) // the library needs the zxid only to reconnect, and stores it with a data race
	w.zxid, w.repliedAt = max(w.zxid, r.zxid), time.Now()
	close(r.replied)
	return nil
}

// isPlausible checks the number of bytes or children that the library would allocate, and the end
// of a multi, without which it can panic.
func isPlausible(op uint32, body []byte) bool {
	switch op {
	case opGetData:
		return len(body) >= 4 && int(int32(binary.BigEndian.Uint32(body))) < len(body) // -1 is null
	case opGetChildren2:
		return len(body) >= 4 && binary.BigEndian.Uint32(body) < uint32(len(body)/4)
	case opMulti:
		return bytes.HasSuffix(body, []byte("\xff\xff\xff\xff\x01\xff\xff\xff\xff"))
	}
	return true
}

// lastReply describes the newest reply. All events that came before it have been handled.
func (w *wire) lastReply() (zxid int64, at time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.zxid, w.repliedAt
}

// fail ends the connection. The first cause counts.
func (w *wire) fail(cause error) {
	w.end(cause)
	_ = w.Conn.Close()
}

// Close is called by the library when it gives the connection up.
func (w *wire) Close() error {
	w.fail(errHungUp)
	return nil
}

// SetReadDeadline does nothing: without pings, the deadline would end an idle connection.
func (w *wire) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline does nothing: each request has a context.
func (w *wire) SetWriteDeadline(time.Time) error { return nil }
