package restore

// Replication lists what depends on the WAL position of a server, and so notices a switch to other
// data.
type Replication struct {
	Consumers     []Consumer `json:"consumers,omitempty"`
	Subscriptions []string   `json:"subscriptions,omitempty"`
	Problem       string     `json:"problem,omitempty"` // why the lists are unknown
}

// Consumer is a replication slot, a replication connection, or both.
type Consumer struct {
	Slot        string `json:"slot,omitempty"`
	IsLogical   bool   `json:"logical,omitempty"`
	Application string `json:"application,omitempty"` // empty if nobody is connected
	Address     string `json:"address,omitempty"`
}
