package config

import (
	"errors"
	"fmt"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/input/document"
)

// maxTags leaves room for the rest of the member key, which members read up to 1 MiB.
const maxTags = 512 << 10

// checkSizes refuses what would be written to the store, and then ignored by all members.
func (c *Config) checkSizes(r *document.Reader) {
	if err := dcs.CheckConfig(c.Bootstrap.DCS); errors.Is(err, dcs.ErrTooLarge) {
		r.Fail(path("bootstrap.dcs"), err.Error(), "move long lists into the members' files")
	}
	if tags, err := dcs.Marshal(c.Tags.All); err == nil && len(tags) > maxTags {
		r.Fail(path("tags"), fmt.Sprintf("are larger than the limit of %d KiB", maxTags>>10), "shorten them")
	}
}
