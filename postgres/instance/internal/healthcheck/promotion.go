package healthcheck

import (
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/conffile"
	"github.com/tanist-ha/tanist/internal/shellwords"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

const promotionProbeInterval = time.Second

// PromotionObstacles returns what would make the promotion of a running standby fail, as of the
// last probe, and begins the next one. The probe neither runs pre_promote nor reloads the server.
func (c *Checkup) PromotionObstacles(cf *conf.Files) []postgres.Ailment {
	c.promotion.begin(c.Life, promotionProbeInterval, func(ctx context.Context) []postgres.Ailment {
		s, _ := cf.Current()
		return slices.Concat(missingPrePromote(s.PrePromote), c.probeConfigFiles(ctx, cf))
	})
	return c.promotion.last()
}

// checkedFiles is the server's verdict on the configuration files with that digest.
type checkedFiles struct{ digest, fileError string }

// probeConfigFiles asks the server only if the files have changed, because it may log each login.
// Without an answer the last result stays, and the server is asked again later.
func (c *Checkup) probeConfigFiles(ctx context.Context, cf *conf.Files) []postgres.Ailment {
	digest := func() string {
		return conffile.Digest(cf.MainFile(), filepath.Join(c.Data.Path, "postgresql.auto.conf"))
	}
	if before := digest(); before != c.configFiles.digest && time.Now().After(c.configFilesRetry) {
		ctx, cancel := context.WithTimeout(ctx, session.OptionalLoginTimeout)
		defer cancel()
		switch why, err := conf.FileError(ctx, c.LocalConn.Query); {
		case err != nil:
			c.configFilesRetry = time.Now().Add(loginInterval)
		case digest() == before: // otherwise the server may have read other files
			c.configFiles = checkedFiles{before, why}
		}
	}
	if c.configFiles.fileError == "" {
		return nil
	}
	return healthProblem(postgres.ReloadsIgnored, "%s", c.configFiles.fileError)
}

func missingPrePromote(command string) []postgres.Ailment {
	words, _ := shellwords.Split(command) // the reader of the settings reports a mistake
	if len(words) == 0 {
		return nil
	}
	if _, err := exec.LookPath(words[0]); err == nil {
		return nil
	}
	// The command may hold a secret, and the member key is no place for that.
	return healthProblem(postgres.PrePromoteMissing, "the program of pre_promote is missing or not executable")
}
