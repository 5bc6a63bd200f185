package state

// StoreChanged reports whether another store answers than the one in which we knew the cluster, and
// nobody leads there yet.
func (v *View) StoreChanged() bool { return !v.Changed.Since.IsZero() }

// StoreHasOtherCluster reports whether the store that answers now holds another cluster than the one in our data
// directory.
func (v *View) StoreHasOtherCluster() bool {
	mine, theirs := v.LocalSystemID(), v.SystemID()
	return mine != "" && theirs != "" && mine != theirs
}
