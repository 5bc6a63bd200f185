package patroni

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

// checkSecrets makes doctor's check of this member's secrets, and of what the others trust.
func (a *Agent) checkSecrets(ctx context.Context) ([]finding.Finding, error) {
	all := judgeTLS(a.cfg.Name, a.cfg.TLS)
	if next, _, err := a.live.read(config.Checks{}); err == nil { // the check start reports an error
		all = append(all, notApplied(a.cfg, a.File(), next)...)
	}
	if a.cfg.TLS.Secret == "" {
		return all, nil
	}
	ofPeers, err := a.checkTrust(ctx)
	return append(all, ofPeers...), err
}

// judgeTLS finds what is left open by the section tls that a member runs with.
func judgeTLS(member string, t config.TLS) (all []finding.Finding) {
	for _, k := range []struct {
		key   string
		value config.Secret
	}{{"secret", t.Secret}, {"previous_secret", t.PreviousSecret}} {
		if why := authority.Weakness(string(k.value)); why != "" {
			all = append(all, finding.Newf(finding.SecretWeak, "",
				"tls.%s is %s, so anybody could derive the cluster's certificates", k.key, why))
		}
	}
	if t.AllowPlain {
		all = append(all, finding.Newf(finding.PlainAllowed, member,
			"%s runs with tls.allow_plain, so it does not require TLS", member))
	}
	return all
}

// notApplied finds the secrets that the next start would use, and that this agent does not.
// loaded is the configuration of the last reload.
func notApplied(initial, loaded, next *config.Config) (all []finding.Finding) {
	if slices.Contains(initial.RestartNeeded(next), "tls") {
		f := finding.Newf(finding.SecretNotApplied, initial.Name,
			"the section tls of %s has changed, and the agent still runs with the old one", initial.Name)
		f.Remedy = "run tanistctl reexec --force, or undo the change"
		all = append(all, f)
	}
	var changed []string
	before := reloadableSecrets(loaded)
	for key, value := range reloadableSecrets(next) {
		if value != before[key] {
			changed = append(changed, key)
		}
	}
	if slices.Sort(changed); len(changed) > 0 {
		all = append(all, finding.Newf(finding.SecretNotApplied, initial.Name,
			"%s has not been reloaded since its credentials changed: %s", initial.Name, strings.Join(changed, ", ")))
	}
	return all
}

// reloadableSecrets returns the credentials that a reload applies, by their role or section.
func reloadableSecrets(c *config.Config) map[string]config.Secret {
	roles := c.PostgreSQL.Authentication
	all := map[string]config.Secret{
		"superuser": roles.Superuser.Password, "replication": roles.Replication.Password,
		"rewind": roles.Rewind.Password, "restapi": c.RestAPI.Password, "monitor": c.RestAPI.MonitorPassword,
	}
	if c.Ctl.Password != c.RestAPI.Password {
		all["ctl"] = c.Ctl.Password
	}
	if c.Etcd3 != nil {
		all[c.Etcd3.Section] = c.Etcd3.Password
	}
	if c.Consul != nil {
		all["consul"] = c.Consul.Token
	}
	return all
}

// newClusterRefusal says why this member must not create a cluster, or is nil. A member with a
// cached dynamic configuration is part of a cluster already, even if the DCS has lost it.
func newClusterRefusal(cfg *config.Config, warnings []config.Warning) error {
	if err := wire.CheckFitForNewCluster(cfg, warnings); err != nil && cfg.Cache().Load() == nil {
		return fmt.Errorf("refusing to create the cluster %s: %w", cfg.Scope, err)
	}
	return nil
}

// isNewCluster waits until the DCS answers, and reports whether it has no such cluster.
func (a *Agent) isNewCluster(ctx context.Context) bool {
	c, ok := a.awaitCluster(ctx, func(error) {}) // the node reports a DCS that does not answer
	return ok && c.Initialize == nil && c.Leader == nil
}
