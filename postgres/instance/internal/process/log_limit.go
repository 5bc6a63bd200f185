package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"
)

const (
	logLimit         = 64 << 20 // the size beyond which the log is rotated
	logCheckInterval = 10 * time.Second
	rotatedSuffix    = ".old" // logrotate uses numbers and dates
)

// LimitLog rotates the server's log whenever it is too large, until ctx ends. It is only for the
// agent's own file.
func (k *Supervisor) LimitLog(ctx context.Context) {
	for hasFailed := false; ; {
		err := k.rotateLog(logLimit)
		if err != nil && !hasFailed {
			k.Log.Warn("the server's log could not be rotated", "file", k.LogFile, "error", err)
		}
		hasFailed = err != nil
		select {
		case <-ctx.Done():
			return
		case <-time.After(logCheckInterval):
		}
	}
}

// rotateLog copies and truncates the log, because a server never reopens its standard error. A line
// that arrives between the two steps is lost. A pipe would lose none, but the server would then
// depend on the process that reads it.
func (k *Supervisor) rotateLog(limit int64) error {
	info, err := os.Lstat(k.LogFile) // a link leads to a file of the user
	if err != nil || info.Size() <= limit {
		return nil // a start reports a log that it cannot open
	}
	log, err := os.OpenFile(k.LogFile, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer log.Close()
	discarded := max(0, info.Size()-2*limit)
	saved, errCopy := os.OpenFile(k.LogFile+rotatedSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, info.Mode().Perm())
	if errCopy == nil {
		defer saved.Close()
		// The log may be huge, and it grows meanwhile. Its copy must not fill the disk.
		_, errCopy = io.Copy(saved, io.NewSectionReader(log, discarded, 3*limit))
	}
	if err := log.Truncate(0); err != nil { // even without a copy: the WAL may need the space
		return errors.Join(errCopy, err)
	}
	k.logBegin.Store(0)
	if errCopy != nil {
		return fmt.Errorf("it was emptied without a complete copy: %w", errCopy)
	}
	k.Log.Info("rotated the server's log", "to", saved.Name(), "discarded_bytes", discarded)
	return nil
}
