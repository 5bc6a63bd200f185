package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/go-zookeeper/zk"
)

// reading is a result that is neither cached nor watched.
type reading struct {
	result
	call *call
}

// readEach sends the queries side by side, in their order.
func (c *conn) readEach(ctx context.Context, queries []query) (_ []*reading, err error) {
	readings := make([]*reading, len(queries))
	for i, q := range queries {
		r := &reading{result: result{query: q}}
		if r.call, err = c.start(ctx, func() error { return r.load(c.zk) }); err != nil {
			return nil, err
		}
		readings[i] = r
	}
	for _, r := range readings {
		if err := r.call.wait(ctx); err != nil && !errors.Is(err, codeNoNode) {
			return nil, fmt.Errorf("read %s: %w", r.path, err)
		}
	}
	return readings, nil
}

func (r *reading) load(client *zk.Conn) (err error) {
	var stat *zk.Stat
	if r.isList {
		r.children, stat, err = client.Children(r.path)
	} else {
		r.data, stat, err = client.Get(r.path)
	}
	if err == nil {
		r.stat, r.found = *stat, true
	}
	return err
}

// span is a range of transaction numbers.
type span struct{ first, last int64 }

var allTime = span{0, math.MaxInt64}

func (s span) isEmpty() bool { return s.first > s.last }

// within narrows s to the time in which r was certainly true: from the last change that it shows
// until the server read it. Nothing says since when a node has been absent.
func (s span) within(r *reading) span {
	since := r.call.zxid
	if r.found {
		since = r.lastChange()
	}
	return span{max(s.first, since), min(s.last, r.call.zxid)}
}
