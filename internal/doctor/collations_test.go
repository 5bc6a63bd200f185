package doctor

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/postgres"
)

// withoutLocale is a server that lacks the locale of its only database.
type withoutLocale struct{ inspection.Server }

func (withoutLocale) Query(_ context.Context, sql string) ([][]*string, error) {
	if strings.Contains(sql, "set_config") {
		return nil, &postgres.ServerError{Code: "22023"}
	}
	return [][]*string{{new("en_US.UTF-8"), new("shop")}}, nil
}

func TestNewMemberWithoutALocaleIsCritical(t *testing.T) {
	m, node, _ := newMember()
	m.Server = withoutLocale{}
	get := func(ctx context.Context, to dcs.Member, target string) (int, []byte, error) {
		report := Report{Checks: []Check{}}
		if to.Name == "b" && target == Everything.target() {
			report.Checks = m.checkLocales(ctx, to.Name)
		}
		body, err := json.Marshal(report)
		return http.StatusOK, body, err
	}
	d := ExamineMember(t.Context(), get, node.status.Cluster, "b")
	if d.Status != StatusCritical || !strings.Contains(d.Findings[0].Message, "lacks the locale en_US.UTF-8") {
		t.Errorf("%s: %v", d.Status, d.Findings)
	}
}
