package state

// RoutersChanged gives the routers that send clients to this server, and have asked to be waited
// for before a planned stop. A router leaves them when it is idle, or dies.
type RoutersChanged struct {
	Count int
	Names []string `json:",omitempty"` // of the first few
}

// EndDrain lets a stop go on that waits for routers.
type EndDrain struct {
	Task uint64
	Late bool `json:",omitempty"` // routers have not finished
}

func (EndDrain) lane() Lane { return LaneNow }

// Name implements Action.
func (EndDrain) Name() string { return "end drain" }
