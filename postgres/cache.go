package postgres

// CachedPages are pages of one database that a server has in its shared buffers. They are the body
// of POST /warm.
type CachedPages struct {
	Database string       `json:"database"`
	Files    []CachedFile `json:"files"`
	// Total is the number of pages that the server lists, in all databases.
	Total int64 `json:"total,omitempty"`
}

// CachedFile names pages of one fork of a relation, as pg_buffercache does.
type CachedFile struct {
	Tablespace uint32   `json:"tablespace"`
	Filenode   uint32   `json:"filenode"`
	Fork       uint8    `json:"fork"`   // 0 to 2: the data, the free space map, the visibility map
	Usage      uint8    `json:"usage"`  // the usage count of each page, 1 to 5
	Blocks     []uint32 `json:"blocks"` // at most 512, in ascending order
}

// Warmed says what a standby has done with [CachedPages].
type Warmed struct {
	// Files is how many of the first entries are dealt with. The others have to be sent again.
	Files   int   `json:"files"`
	Pages   int64 `json:"pages"`   // how many of their pages are in its cache now
	Buffers int64 `json:"buffers"` // its shared_buffers, in pages
	// Problem says why pages were left out. If Files is 0, it holds for the whole database.
	Problem string `json:"problem,omitempty"`
}
