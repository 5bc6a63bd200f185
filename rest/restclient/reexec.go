package restclient

import (
	"context"
	"net/http"
)

// Reexec moves the agent at apiURL to the program that is installed on its machine, and returns
// that program's release when the move begins. Client.Status shows a new TanistStart once it runs.
// The release is empty if the agent already runs that program.
func (o *Operator) Reexec(ctx context.Context, apiURL string) (release string, err error) {
	a, err := o.do(ctx, http.MethodPost, apiURL, "/reexec", nil)
	if release, err = messageOrRefusal(a, err); a.Code != http.StatusAccepted {
		return "", err
	}
	return release, err
}
