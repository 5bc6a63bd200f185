package settings

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// maxExtraNames keeps a certificate within the size that TLS libraries accept in a handshake.
const maxExtraNames = 100

// readExtraNames reads the only key of the section tls that the dynamic configuration can set.
func (sr *settingsReader) readExtraNames(root *document.Section) {
	if !root.IsMapping("tls") {
		return
	}
	s := root.Sub("tls")
	names := s.HostNames("extra_names")
	if len(names) > maxExtraNames {
		s.Reader.Fail(s.At("extra_names"), fmt.Sprintf("has more than %d names", maxExtraNames), "use a wildcard")
	} else if len(names) > 0 {
		sr.result.ExtraNames = names
	}
}

var sha256Text = regexp.MustCompile(`^[0-9a-f]{64}$`)

// readMonitor reads both keys or none.
func (sr *settingsReader) readMonitor(s *document.Section) {
	user := nodeapi.MonitorUser{Username: s.Text("username", ""), PasswordSHA256: s.Text("password_sha256", "")}
	switch {
	case user == nodeapi.MonitorUser{}:
	case user.Username == "" || strings.Contains(user.Username, ":"):
		s.Reader.Fail(s.At("username"), "needs a name without a colon", "")
	case !sha256Text.MatchString(user.PasswordSHA256):
		s.Reader.Fail(s.At("password_sha256"), "is not 64 hexadecimal digits", "tanistctl monitor-user sets it")
	default:
		sr.result.Monitor = user
	}
}
