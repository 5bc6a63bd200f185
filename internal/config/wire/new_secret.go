package wire

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/secretfile"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

// CheckSecretIsRandom refuses a secret that anybody could guess, or that is not what an editor
// shows. It is for a new secret only: a cluster that already has such a secret must keep working.
func CheckSecretIsRandom(t config.TLS) error {
	if why := authority.Weakness(string(t.Secret)); why != "" {
		return fmt.Errorf("tls.secret is %s, so anybody could derive the cluster's certificates "+
			"(hint: run head -c 24 /dev/urandom | base64, and use its output)", why)
	}
	if hidden := secretfile.Hidden(string(t.Secret)); hidden != "" {
		return fmt.Errorf("tls.secret has %s (hint: remove that, and save the file as plain UTF-8)", hidden)
	}
	return nil
}

// HasHiddenCharacters reports whether w is about a file whose secret is not what an editor shows.
func HasHiddenCharacters(w config.Warning) bool { return w.Hint == secretfile.HiddenHint }

// meantAsSecret matches the unknown keys and variables that were probably meant to set tls.secret:
// misspelt, or indented wrongly.
var meantAsSecret = regexp.MustCompile(`(?i)^tls\.|\.tls$|(^|\.|^PATRONI_)(tls[._-]?)?secret([_-]?(file|path))?$`)

// ofAService matches the variables that Kubernetes sets for a Service such as patroni-tls.
var ofAService = regexp.MustCompile(`_(SERVICE|PORT)(_|$)`)

func isMisspeltSecret(w config.Warning) bool {
	isNear := w.Hint == "did you mean tls?" || strings.HasPrefix(w.Hint, "did you mean PATRONI_TLS_SECRET")
	return w.Ignored && (isNear || meantAsSecret.MatchString(w.Key)) && !ofAService.MatchString(w.Key)
}

// CheckFitForNewCluster refuses the mistakes in a configuration with which an existing cluster must
// keep running, but a new one must not be created. warnings are those from loading cfg.
func CheckFitForNewCluster(cfg *config.Config, warnings []config.Warning) error {
	if at := slices.IndexFunc(warnings, HasHiddenCharacters); at >= 0 {
		return errors.New(warnings[at].String())
	}
	return cmp.Or(checkSecretIsRead(cfg, warnings), CheckSecretIsRandom(cfg.TLS))
}

func checkSecretIsRead(cfg *config.Config, warnings []config.Warning) error {
	if at := slices.IndexFunc(warnings, isMisspeltSecret); at >= 0 && cfg.TLS.Secret == "" {
		return fmt.Errorf("tls.secret is not set, so anybody could connect without TLS; correct or remove %s",
			warnings[at])
	}
	return nil
}

// CheckNewEtcdMember refuses to initialize an embedded etcd without TLS because of a misspelt key.
// That cannot wait until the DCS shows a new cluster: etcd records whether its members use TLS.
func CheckNewEtcdMember(cfg *config.Config, warnings []config.Warning) error {
	if cfg.EmbedEtcd == nil || hasRun(cfg) {
		return nil
	}
	return checkSecretIsRead(cfg, warnings)
}

// CheckNewSecret calls CheckSecretIsRandom if this start would add a secret to a member that has
// run without one, or replace its secret. Call it before IssueFiles, whose files it compares.
func CheckNewSecret(cfg *config.Config) error {
	weak := CheckSecretIsRandom(cfg.TLS)
	if weak == nil {
		return nil
	}
	ca, err := authority.New(string(cfg.TLS.Secret), "")
	if err != nil {
		return err
	}
	trusted, err := os.ReadFile(cfg.TLS.CAFile)
	isRotation := err == nil && cfg.TLS.PreviousSecret != "" && !bytes.Contains(trusted, ca.Trusted())
	isConversion := errors.Is(err, fs.ErrNotExist) && cfg.TLS.AllowPlain && hasRun(cfg)
	switch {
	case isRotation:
		return weak
	case isConversion: // or the file is gone, as in a new container
		return fmt.Errorf("%w; if the other members already use this secret, remove tls.allow_plain instead", weak)
	}
	return nil
}

// hasRun reports whether the member or witness of cfg has been part of a cluster.
func hasRun(cfg *config.Config) bool {
	if e := cfg.EmbedEtcd; e != nil {
		if _, err := os.Stat(filepath.Join(e.DataDir, "member")); err == nil {
			return true
		}
	}
	return cfg.PostgreSQL.DataDir != "" && cfg.Cache().Load() != nil
}
