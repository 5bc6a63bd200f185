//go:build linux

package testcluster

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// SentBytes is how many bytes the host has sent to the network so far, with headers. It needs the
// layout Namespaces.
func (n *Node) SentBytes() (int64, error) {
	if n.ns == nil {
		return 0, errors.New("count the traffic of a host: the cluster has no namespaces")
	}
	var table []byte
	if err := n.ns.do(func() (err error) {
		table, err = os.ReadFile("/proc/thread-self/net/dev")
		return err
	}); err != nil {
		return 0, err
	}
	const sentBytes = 8 // the columns before it count what was received
	_, row, _ := strings.Cut(string(table), "eth0:")
	columns := strings.Fields(row)
	if len(columns) <= sentBytes {
		return 0, fmt.Errorf("count the traffic of %s: no eth0 in %q", n.Name, table)
	}
	return strconv.ParseInt(columns[sentBytes], 10, 64)
}
