package etcd3

import (
	"errors"
	"fmt"
	"strconv"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/tanist-ha/tanist/dcs"
)

// encodeTxn converts tx to the library's comparisons and operations.
func encodeTxn(tx dcs.Txn) (conds []clientv3.Cmp, ops []clientv3.Op, err error) {
	for _, c := range tx.If {
		cs, err := encodeCond(c)
		if err != nil {
			return nil, nil, err
		}
		conds = append(conds, cs...)
	}
	for _, w := range tx.Do {
		op, err := encodeWrite(w)
		if err != nil {
			return nil, nil, err
		}
		ops = append(ops, op)
	}
	switch {
	case tx.Count != "":
		ops = append(ops, clientv3.OpGet(tx.Count, clientv3.WithPrefix(), clientv3.WithCountOnly()))
	case len(tx.Do) == 0:
		// A transaction without operations is answered from the member's own, possibly old, data.
		// One range that asks for a quorum makes all of it linearizable.
		key := "\x00"
		if len(tx.If) > 0 {
			key = tx.If[0].Key
		}
		ops = append(ops, clientv3.OpGet(key, clientv3.WithCountOnly()))
	}
	return conds, ops, nil
}

func encodeCond(c dcs.Cond) ([]clientv3.Cmp, error) {
	if c.Key == "" {
		return nil, errors.New("a condition names no key")
	}
	if c.Absent {
		if c.Version != 0 || c.Created != 0 || c.Session != "" || c.Value != nil {
			return nil, fmt.Errorf("a condition requires %s both to be absent and to have a value", c.Key)
		}
		return []clientv3.Cmp{clientv3.Compare(clientv3.CreateRevision(c.Key), "=", 0)}, nil
	}
	var out []clientv3.Cmp
	if c.Version != 0 {
		out = append(out, clientv3.Compare(clientv3.ModRevision(c.Key), "=", int64(c.Version)))
	}
	if c.Created != 0 {
		out = append(out, clientv3.Compare(clientv3.CreateRevision(c.Key), "=", int64(c.Created)))
	}
	if c.Session != "" {
		lease, err := parseSession(c.Session)
		if err != nil {
			return nil, err
		}
		out = append(out, clientv3.Compare(clientv3.LeaseValue(c.Key), "=", lease))
	}
	if c.Value != nil {
		out = append(out, clientv3.Compare(clientv3.Value(c.Key), "=", string(c.Value)))
	}
	return out, nil
}

func encodeWrite(w dcs.Write) (clientv3.Op, error) {
	if w.Key == "" {
		return clientv3.Op{}, errors.New("a write names no key")
	}
	if w.Delete {
		return clientv3.OpDelete(w.Key), nil
	}
	lease := clientv3.NoLease
	if w.Session != nil {
		var err error
		if lease, err = parseSession(w.Session.ID()); err != nil {
			return clientv3.Op{}, err
		}
	}
	return clientv3.OpPut(w.Key, string(w.Value), clientv3.WithLease(lease)), nil
}

// decodeApplied converts the response to a transaction that succeeded.
func decodeApplied(tx dcs.Txn, r *clientv3.TxnResponse) dcs.Applied {
	a := dcs.Applied{Version: dcs.Version(r.Header.Revision)}
	if n := len(r.Responses); tx.Count != "" && n > 0 {
		a.Count = int(r.Responses[n-1].GetResponseRange().GetCount())
	}
	return a
}

// recheckTxn returns a transaction that proves that the conditions of tx still hold after tx was
// applied as version v. The keys that tx wrote must be as it left them, and all others as tx
// required.
func recheckTxn(tx dcs.Txn, v dcs.Version) dcs.Txn {
	wrote := map[string]dcs.Write{}
	for _, w := range tx.Do {
		wrote[w.Key] = w
	}
	out := dcs.Txn{Count: tx.Count}
	seen := map[string]bool{}
	for _, c := range tx.If {
		w, ours := wrote[c.Key]
		switch {
		case !ours:
			out.If = append(out.If, c)
		case seen[c.Key]:
		case w.Delete:
			out.If = append(out.If, dcs.Cond{Key: c.Key, Absent: true})
		default:
			out.If = append(out.If, dcs.Cond{Key: c.Key, Version: v})
		}
		seen[c.Key] = true
	}
	return out
}

func decodeEntries(kvs []*mvccpb.KeyValue) []dcs.Entry {
	entries := make([]dcs.Entry, 0, len(kvs))
	for _, kv := range kvs {
		e := dcs.Entry{
			Key:     string(kv.Key),
			Value:   kv.Value,
			Version: dcs.Version(kv.ModRevision),
			Created: dcs.Version(kv.CreateRevision),
		}
		if kv.Lease != 0 {
			e.Session = formatSession(clientv3.LeaseID(kv.Lease))
		}
		entries = append(entries, e)
	}
	return entries
}

func formatSession(lease clientv3.LeaseID) string { return strconv.FormatInt(int64(lease), 16) }

func parseSession(id string) (clientv3.LeaseID, error) {
	lease, err := strconv.ParseInt(id, 16, 64)
	if err != nil || lease == 0 {
		return 0, fmt.Errorf("%q is not a session of etcd", id)
	}
	return clientv3.LeaseID(lease), nil
}
