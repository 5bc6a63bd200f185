package postgres

// NamedSlot is a replication slot that the configuration of a cluster names.
type NamedSlot struct {
	Name     string
	Database string `json:",omitempty"` // of a logical slot; "": it is a physical one
	Plugin   string `json:",omitempty"` // logical: the output plugin
}

// Physical reports whether the slot keeps raw WAL, for servers and archives.
func (s NamedSlot) Physical() bool { return s.Plugin == "" }

// SlotOrder lists the changes to make to a server's replication slots. Slots are dropped first.
type SlotOrder struct {
	Drop    []string       // slots to drop, unless they are in use
	Members []string       // physical slots of members, which have to exist
	Named   []NamedSlot    // slots that the configuration names, which have to exist
	Advance map[string]LSN // standbys: the positions that the consumers of locally unused slots have reached
	// Free lists physical slots that must keep WAL but release their xmin, unless they are in use.
	Free  []string
	Adopt []string // slots of the configuration that exist, to be treated as if they were made here
}
