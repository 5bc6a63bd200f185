package patroni

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/hinted"
)

func TestRootIsRefused(t *testing.T) {
	if err := refuseRoot(0, "/data"); !strings.Contains(hinted.Hint(err), "the user that owns /data") {
		t.Errorf("root gets %v", err)
	}
	if err := refuseRoot(1, "/data"); err != nil {
		t.Error(err)
	}
}
