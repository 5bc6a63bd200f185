package zookeeper

import (
	"path"
	"strconv"

	"github.com/go-zookeeper/zk"

	"github.com/tanist-ha/tanist/dcs"
)

// node is one node with its data.
type node struct {
	data []byte
	stat zk.Stat
}

// isFolder reports whether n only holds other nodes. A key may be empty too, but only a folder ever
// had children.
func (n node) isFolder() bool { return n.stat.DataLength == 0 && n.stat.Cversion > 0 }

// mayHaveChildren reports whether the children of n, which is at p, are worth a request and a
// watch. An ephemeral node cannot have any, and no scope may lie below a key of a cluster.
func (n node) mayHaveChildren(p string) bool {
	isClusterKey := n.stat.DataLength > 0 && dcs.ScopeOf("", path.Join(dcs.Prefix("", ""), p)) != ""
	return n.stat.NumChildren > 0 || n.stat.EphemeralOwner == 0 && !isClusterKey
}

// isHidden reports whether p is a guard, or the folder of ZooKeeper's own nodes.
func isHidden(p string) bool { return isGuard(p) || p == "/zookeeper" }

func (n node) entry(key string) dcs.Entry {
	e := dcs.Entry{
		Key: key, Value: copyValue(n.data), Version: dcs.Version(n.stat.Mzxid), Created: dcs.Version(n.stat.Czxid),
	}
	if n.stat.EphemeralOwner != 0 {
		e.Session = formatSession(n.stat.EphemeralOwner)
	}
	return e
}

// formatSession is the session's number as ZooKeeper's tools print it, without the 0x.
func formatSession(id int64) string { return strconv.FormatUint(uint64(id), 16) }
