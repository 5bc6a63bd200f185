package rest

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestPanicOfAHandlerIsLogged(t *testing.T) {
	var logged strings.Builder
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("oops") }))
	server.Config.ErrorLog = newServerLog(slog.New(slog.NewTextHandler(&logged, nil)))
	server.Start()
	if response, err := server.Client().Get(server.URL); err == nil {
		response.Body.Close()
		t.Error("the request has succeeded")
	}
	server.Close()
	if got := logged.String(); !strings.Contains(got, "level=ERROR") || !strings.Contains(got, "oops") {
		t.Errorf("the log has %q", got)
	}
}
