package postgres

// Replaced is the mark on a data directory that may lack WAL which its member once had, and may
// have confirmed to a primary: it is a new copy, a backup, or an earlier state of its disk.
type Replaced struct {
	// Until is where a leader's WAL ended after the data were replaced. With that much WAL the data
	// lack nothing. It is zero until a leader was asked.
	Until Position `json:",omitzero"`
	// Forked means that a primary has run on these data, and written their timeline a second time.
	// No position ends such a mark.
	Forked bool `json:",omitempty"`
}
