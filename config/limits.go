package config

import (
	"errors"
	"fmt"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// maxTagsBytes leaves room for the rest of the member key, which members read up to 1 MiB.
const maxTagsBytes = 512 << 10

// checkSizes refuses values so large that all members would ignore them in the store.
func (c *Config) checkSizes(r *document.Reader) {
	if err := dcs.CheckConfig(c.Bootstrap.DCS); errors.Is(err, dcs.ErrTooLarge) {
		r.Fail(keyPath("bootstrap.dcs"), err.Error(), "move long lists into the members' configuration files")
	}
	if tags, err := dcs.Marshal(c.Tags.All); err == nil && len(tags) > maxTagsBytes {
		r.Fail(keyPath("tags"), fmt.Sprintf("are larger than the limit of %d KiB", maxTagsBytes>>10), "shorten them")
	}
}
