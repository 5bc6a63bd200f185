package bootstrap

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A failed bootstrap ends the agent, and its service manager starts it again at once. Each attempt
// may restore a whole backup. So the failures are counted in a file, and the next agent pauses.

// The pause doubles with each failure.
const firstPause, longestPause = 10 * time.Second, time.Hour

// failures are the failed attempts in a row.
type failures struct {
	Count  int       `json:"count"`
	Last   time.Time `json:"last"`
	Reason string    `json:"reason"`
	Setup  string    `json:"setup"` // see Bootstrapper.setup
}

func (f *Bootstrapper) failuresPath() string { return f.Data.Beside(".bootstrap-failures") }

// setup is a digest of the bootstrap's configuration. A corrected one is tried at once.
func (f *Bootstrapper) setup() string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, f.Method, f.InitDB, f.PostBootstrap)))
}

// readFailures returns none if the file is missing or damaged: the next failure replaces it.
func (f *Bootstrapper) readFailures() (past failures) {
	raw, err := os.ReadFile(f.failuresPath())
	if err != nil || json.Unmarshal(raw, &past) != nil || past.Setup != f.setup() {
		return failures{}
	}
	return past
}

// countAttempt records how an attempt has ended.
func (f *Bootstrapper) countAttempt(failure error) {
	var err error
	if failure != nil {
		err = f.writeFailure(failure)
	} else {
		err = os.Remove(f.failuresPath())
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.Log.Warn("the count of failed bootstraps could not be saved", "error", err)
	}
}

func (f *Bootstrapper) writeFailure(failure error) error {
	raw, err := json.Marshal(failures{f.readFailures().Count + 1, time.Now(), failure.Error(), f.setup()})
	if err != nil {
		return err
	}
	return disk.Write(f.failuresPath(), raw, 0o600)
}

// Pause says why no bootstrap should begin now. It is empty if one may.
func (f *Bootstrapper) Pause(now time.Time) string {
	past := f.readFailures()
	if past.Count < 1 || now.Before(past.Last) { // a clock that was set back must not prolong it
		return ""
	}
	pause := min(firstPause<<min(past.Count-1, 16), longestPause)
	if now.Sub(past.Last) >= pause {
		return ""
	}
	return fmt.Sprintf("attempt %d to bootstrap the cluster has failed, and the next follows %s later: %s "+
		"(hint: to try now, delete %s)", past.Count, pause, past.Reason, f.failuresPath())
}
