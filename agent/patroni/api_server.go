package patroni

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
)

// watchAPIServer reports a finding while requests to Kubernetes fail. It lasts for a loop after the
// last failure, because a server that refuses only writes answers the reads in between.
func (a *Agent) watchAPIServer(ctx context.Context) {
	var reported string
	var failedAt time.Time
	needsLook := func(st *ha.Status) bool { return reported != "" || st.StoreProblem != "" }
	for {
		if _, err := a.Node().Wait(ctx, needsLook); err != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(250 * time.Millisecond):
		}
		switch st := a.Node().Status(); {
		case st.StoreProblem != "":
			failedAt = time.Now()
			if st.StoreProblem != reported {
				reported = st.StoreProblem
				a.Node().SetFindings("api-server", finding.Newf(finding.APIServerFails, st.Name,
					"%s cannot use the API server of Kubernetes: %s", st.Name, reported))
			}
		case reported != "" && time.Since(failedAt) > st.Settings.LoopWait:
			reported = ""
			a.Node().SetFindings("api-server")
		}
	}
}
