package dns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"
)

const (
	// headStart is how long a name server is queried alone, before the next one is queried too.
	headStart = 200 * time.Millisecond
	// notFoundDelay is how long earlier name servers may still contradict a later one's NXDOMAIN or
	// empty answer. The later one is often a public resolver that does not know internal names.
	notFoundDelay = time.Second
	// correctionTimeout is how much longer they may do so for the benefit of the next lookup. The
	// sum is the timeout of the C library.
	correctionTimeout = 4 * time.Second
	// resendInterval is the time after which a query or its response is considered lost. Two more
	// attempts fit into notFoundDelay.
	resendInterval = 400 * time.Millisecond
	// exchangeTimeout is how long a late response is waited for.
	exchangeTimeout = 20 * time.Second

	maxResponseSize = 4096 // more than Go's resolver announces
)

// reply is the response of one name server, or why there is none.
type reply struct {
	rank     int // of the name server, from 0
	response []byte
	err      error
}

// failed reports whether the reply says nothing about the name.
func (r reply) failed() bool {
	return r.err != nil || responseCode(r.response) != noError && responseCode(r.response) != nameError
}

// isDoubtful reports whether a fallback server has found nothing.
func (r reply) isDoubtful() bool { return r.rank > 0 && !r.failed() && !hasRecords(r.response) }

// exchange queries the servers in order, and calls finish with the first useful reply, or else the
// last. If that reply is doubtful, it returns the records that another server still sends, or nil.
func exchange(query []byte, servers []string, finish func(reply)) (correction []byte) {
	ctx, cancel := context.WithTimeout(context.Background(), exchangeTimeout)
	defer cancel()
	replies := make(chan reply, len(servers))
	r, pending := firstUseful(replies, len(servers), func(rank int) {
		replies <- ask(ctx, query, servers[rank], rank)
	})
	if finish(r); !r.isDoubtful() {
		return nil
	}
	defer time.AfterFunc(correctionTimeout, cancel).Stop()
	for range pending {
		if late := <-replies; !late.failed() && hasRecords(late.response) {
			return late.response
		}
	}
	return nil
}

// firstUseful starts up to count queries, and chooses one of their replies. It also returns how
// many replies are still to come.
func firstUseful(replies <-chan reply, count int, query func(rank int)) (chosen reply, pending int) {
	began := time.Now()
	var acceptNotFound <-chan time.Time
	for started := 0; started < count || pending > 0; {
		var next <-chan time.Time
		if started < count {
			go query(started)
			started, pending, next = started+1, pending+1, time.After(headStart)
		}
		select {
		case <-next:
		case <-acceptNotFound:
			return chosen, pending
		case r := <-replies:
			pending--
			switch {
			case r.isDoubtful():
				chosen, acceptNotFound = r, time.After(notFoundDelay-time.Since(began))
			case !r.failed():
				return r, pending
			case acceptNotFound == nil:
				chosen = r
			}
		}
	}
	return chosen, 0
}

// ask sends query to one server until it responds or ctx ends.
func ask(ctx context.Context, query []byte, server string, rank int) reply {
	conn, err := new(net.Dialer).DialContext(ctx, "udp", server)
	if err != nil {
		return reply{err: err}
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	r := reply{rank: rank, err: os.ErrDeadlineExceeded}
	for errors.Is(r.err, os.ErrDeadlineExceeded) {
		if _, r.err = conn.Write(query); r.err == nil {
			r.response, r.err = receive(conn, query)
		}
	}
	if r.err != nil && ctx.Err() != nil {
		r.err = fmt.Errorf("name server %s: %w", server, os.ErrDeadlineExceeded)
	}
	return r
}

// receive waits resendInterval for the response to query, and ignores other packets.
func receive(conn net.Conn, query []byte) ([]byte, error) {
	err := conn.SetReadDeadline(time.Now().Add(resendInterval))
	for packet := make([]byte, maxResponseSize); err == nil; {
		var n int
		if n, err = conn.Read(packet); isResponseTo(query, packet[:n]) {
			return packet[:n], nil
		}
	}
	return nil, err
}
