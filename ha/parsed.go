package ha

import (
	"cmp"
	"strconv"
	"sync/atomic"

	"github.com/tanist-ha/tanist/postgres"
)

// Rules parse the same two texts at every event, and the texts change once per leader.
var (
	addressOf   = lastResult(parseAddress)
	syncNamesOf = lastResult(func(text string) postgres.SyncNames {
		names, _ := postgres.ParseSyncNames(text) // the server has taken it
		return names
	})
)

// address is where a server listens; the zero value: unknown.
type address struct {
	host string
	port int
}

func parseAddress(connURL string) address {
	c, err := postgres.ParseConninfo(connURL)
	if err != nil {
		return address{}
	}
	port, err := strconv.Atoi(cmp.Or(c["port"], "5432"))
	if err != nil {
		return address{}
	}
	return address{c["host"], port}
}

// lastResult makes a pure function return its last result for the same text. Callers must not change the result.
func lastResult[T any](parse func(string) T) func(string) T {
	type call struct {
		text   string
		result T
	}
	var last atomic.Pointer[call]
	return func(text string) T {
		c := last.Load()
		if c == nil || c.text != text {
			c = &call{text, parse(text)}
			last.Store(c)
		}
		return c.result
	}
}
