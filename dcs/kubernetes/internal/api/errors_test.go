package api

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

func TestOnlyAMissingRightBlamesTheRole(t *testing.T) {
	c := &Client{URL: &url.URL{Host: "api.example"}, Namespace: "db"}
	for cause, want := range map[string]bool{
		`User "system:serviceaccount:db:pg" cannot patch resource "pods" in API group "" in the namespace "db"`: true,

		`ValidatingAdmissionPolicy 'p' with binding 'p' denied request: pods need the label team`: false,
		`admission webhook "w" denied the request: you cannot patch pods`:                         false,
	} {
		body := fmt.Sprintf(`{"kind":"Status","message":%q}`, `pods "a" is forbidden: `+cause)
		res := &http.Response{StatusCode: http.StatusForbidden, Body: io.NopCloser(strings.NewReader(body))}
		err := c.refusal(request{verb: "patch", resource: Pods, name: "a"}, res)
		if strings.Contains(err.Error(), "must grant patch on pods") != want {
			t.Errorf("%v; want the hint about the Role: %t", err, want)
		}
	}
}
