package guard

import (
	"errors"
	"io/fs"
	"os"
	"time"
)

// countInterval is the shortest time between two looks at Config.CountFile.
const countInterval = 5 * time.Second

// FiredEarlier says how often the guards of earlier agents have stopped the server, by
// Config.CountFile. It does not block. A node adds it to the stops that Lost reports.
func (g *Guard) FiredEarlier() uint64 { return g.firedEarlier.Load() }

// followCount keeps FiredEarlier current while the guard of the last agent may still fire. That
// ends when ours is armed. Close does not wait for it, as the disk may hang.
//
// That guard fires within its ttl, which is not known here, and a standby is never armed. So the
// looks become rarer with time.
func (g *Guard) followCount() {
	began := time.Now()
	for isLast := false; !isLast; {
		select {
		case <-g.lifetime.Done():
			return
		case <-g.wasArmed.Done():
			isLast = true
		case <-time.After(max(countInterval, time.Since(began)/4)):
		}
		_ = g.readCount() // New has logged a file that cannot be read
	}
}

func (g *Guard) readCount() error {
	info, err := os.Stat(g.cfg.CountFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		g.firedEarlier.Store(uint64(info.Size()))
	}
	return err
}
