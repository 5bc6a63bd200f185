package restapi

// WALOffer is the body of POST /wal.
type WALOffer struct {
	Leader   string `json:"leader"`
	Timeline uint32 `json:"timeline"`
	End      uint64 `json:"end"`
	Token    string `json:"token"` // for GET /wal on the leader
}
