package operate

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// MonitorUserOptions are those of [Cluster.SetMonitorUser].
type MonitorUserOptions struct {
	Username string // by default the current one, or "monitor"

	// Confirm, if not nil, is called before an existing password is replaced. Its error ends the
	// call, and nothing is changed.
	Confirm  func() error
	Progress func(Progress)
}

// SetMonitorUser gives all members a user for routers and monitoring tools, which can read the REST
// API but cannot send commands. It returns the generated password, of which the dynamic
// configuration keeps only the hash. Members of a release before 0.6.0 do not accept that user.
func (c *Cluster) SetMonitorUser(ctx context.Context, o MonitorUserOptions) (password string, err error) {
	keys, err := c.load(ctx)
	if err != nil {
		return "", err
	}
	current := overview.SettingsOf(keys.Config).Monitor.Username
	username := cmp.Or(o.Username, current, "monitor")
	password = rand.Text() // 130 random bits need neither a salt nor a slow hash
	patch, err := dcs.Marshal(map[string]map[string]map[string]string{"tanist": {"monitor": {
		"username": username, "password_sha256": fmt.Sprintf("%x", sha256.Sum256([]byte(password))),
	}}})
	if err != nil {
		return "", fmt.Errorf("encode the monitor user: %w", err)
	}
	report := reporter(o.Progress)
	edit := EditConfigOptions{Patch: patch, Progress: func(p Progress) {
		if p.Kind == Done {
			p.Message = "The user " + username + " has this password, which is not stored anywhere:"
		}
		report.send(p)
	}}
	if keys.Config != nil {
		edit.Version = keys.Config.Version
	}
	if current != "" {
		edit.Confirm = o.Confirm
	}
	if err := c.EditConfig(ctx, edit); err != nil {
		return "", err
	}
	return password, nil
}
