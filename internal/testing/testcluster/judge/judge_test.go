//go:build linux

package judge

import (
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

func TestOnlyNewRowsCanBeExcused(t *testing.T) {
	l, acks := &Ledger{}, []writers.Ack{{N: 1}, {N: 2}, {N: 3}}
	always := func(writers.Ack) bool { return true }
	if v := l.settle(acks[:2], map[writers.Row]bool{{N: 1}: true}, always); len(v.Lost) != 1 || v.Err() != nil {
		t.Errorf("row 2 is lost with an excuse: %+v", v)
	}
	if v := l.settle(acks[:2], nil, always); !slices.Equal(v.Lost, acks[:1]) || v.Err() == nil {
		t.Errorf("row 1 was there, and is lost: %+v", v)
	}
	if v := l.settle(acks, nil, nil); !slices.Equal(v.Forbidden, acks[2:]) {
		t.Errorf("row 3 is lost without an excuse: %+v", v)
	}
}

func TestOneLateCommitProvesTwoWriters(t *testing.T) {
	l := &Ledger{acks: []writers.Ack{{Server: 1, Timeline: 2, Sent: 1, Got: 2}, {Timeline: 1, Sent: 3, Got: 4}}}
	if proof, err := l.OneWriter(); err == nil || !slices.Equal(proof, l.acks[1:]) {
		t.Errorf("got %v, %v", proof, err)
	}
	if _, err := l.OneWriter(); err != nil {
		t.Errorf("reported twice: %v", err)
	}
}
