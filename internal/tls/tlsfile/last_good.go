package tlsfile

import (
	"crypto/tls"
	"errors"
	"io/fs"
	"sync"
)

type clientFiles struct {
	caFile string
	pair   Pair
}

// lastGood is shared by all connections, because the first one to a server may need it.
var lastGood = struct {
	sync.Mutex
	configs map[clientFiles]*tls.Config
}{configs: map[clientFiles]*tls.Config{}}

// ClientOrLastGood is [Client] for a connection to the DCS. If the disk with the files fails, it
// returns what they held before: a leader needs the DCS just then, to release its key. Files that
// are missing, forbidden or invalid remain an error.
func ClientOrLastGood(caFile string, pair Pair) (*tls.Config, error) {
	cfg, err := Client(caFile, pair)
	files := clientFiles{caFile, pair}
	lastGood.Lock()
	defer lastGood.Unlock()
	switch last := lastGood.configs[files]; {
	case err == nil:
		lastGood.configs[files] = cfg.Clone()
	case last != nil && isDiskFailure(err):
		return last.Clone(), nil
	}
	return cfg, err
}

func isDiskFailure(err error) bool {
	var failed *fs.PathError
	return errors.As(err, &failed) && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission)
}
