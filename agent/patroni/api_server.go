package patroni

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/finding"
)

// watchAPIServer reports a finding while requests to Kubernetes fail. It lasts for a loop after the
// last failure, because a server that refuses only writes answers the reads in between.
func (a *Agent) watchAPIServer(ctx context.Context) {
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	var reported string
	var failedAt time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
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
