package state

// NameChecked reports whether it is known that no other agent runs under our name.
func (v *View) NameChecked() bool {
	if !v.Store.Known || v.Session.ID != "" {
		return v.Session.ID != ""
	}
	m := FindMember(&v.Store.Cluster, v.Self.Name)
	p := v.Peers[v.Self.Name]
	a := &p.Answer
	// who has got an address that was ours
	stranger := a.Scope != "" && (a.Scope != v.Self.Scope || a.SelfName != v.Self.Name)
	return m == nil || m.Data.APIURL == "" || (!p.At.IsZero() && (!a.Reachable || a.StartID == v.Self.StartID || stranger))
}

// IsKeyFromEarlierRun reports whether the leader key was left by an earlier run of this node.
func (v *View) IsKeyFromEarlierRun() bool {
	l := v.OtherLeader()
	if l == nil || l.Name != v.Self.Name || l.Meta.Session == "" {
		return false
	}
	m := FindMember(&v.Store.Cluster, v.Self.Name)
	return m != nil && m.Meta.Session == l.Meta.Session && m.Data.APIURL == v.Self.APIURL && m.Data.ConnURL == v.Self.ConnURL && v.NameChecked()
}
