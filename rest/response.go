package rest

import (
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"time"
)

// Content types, as Patroni sends them. The slices are shared by all responses and never changed.
var (
	contentTypeJSON = []string{"application/json"}
	contentTypeText = []string{"text/html"}
)

// The responses that consist of a status line. They are shared and never changed.
var (
	statusLineOK          = []byte("HTTP/1.0 200 OK\r\n\r\n")
	statusLineUnavailable = []byte("HTTP/1.0 503 Service Unavailable\r\n\r\n")
)

// statusLineTimeout bounds the write of a status line to a client that does not read.
const statusLineTimeout = 5 * time.Second

// writeStatusLine sends only a status line and closes the connection. That is Patroni's response to
// OPTIONS and HEAD, which load balancers' checks expect. If the connection cannot be hijacked
// (HTTP/2, a test's recorder), it sends an ordinary response without a body.
func writeStatusLine(w http.ResponseWriter, ok bool) {
	answer, code := statusLineUnavailable, http.StatusServiceUnavailable
	if ok {
		answer, code = statusLineOK, http.StatusOK
	}
	hijacker, can := w.(http.Hijacker)
	if !can {
		w.WriteHeader(code)
		return
	}
	conn, _, err := hijacker.Hijack()
	if err != nil {
		w.WriteHeader(code)
		return
	}
	defer conn.Close()
	if err := conn.SetWriteDeadline(time.Now().Add(statusLineTimeout)); err != nil {
		return
	}
	_, _ = conn.Write(answer) // a client that has gone needs no answer
}

// writeText responds with a plain message. The content type is Patroni's.
func writeText(w http.ResponseWriter, code int, sentence string) {
	w.Header()["Content-Type"] = contentTypeText
	w.WriteHeader(code)
	_, _ = io.WriteString(w, sentence)
}

// writeErrorPage responds with an HTML error page that gives the reason.
func writeErrorPage(w http.ResponseWriter, code int, why string) {
	w.Header()["Content-Type"] = contentTypeText
	w.WriteHeader(code)
	_, _ = fmt.Fprintf(w, "<!DOCTYPE HTML>\n<html lang=\"en\"><head><title>Error response</title></head><body>"+
		"<h1>Error response</h1><p>Error code: %d</p><p>Message: %s.</p></body></html>\n", code, html.EscapeString(why))
}

// writeJSON responds with v.
func writeJSON(w http.ResponseWriter, code int, v any) {
	raw, err := json.Marshal(v)
	if err != nil {
		writeErrorPage(w, http.StatusInternalServerError, "encode the answer: "+err.Error())
		return
	}
	writeRawJSON(w, code, raw)
}

// writeRawJSON responds with a document that is already JSON.
func writeRawJSON(w http.ResponseWriter, code int, raw []byte) {
	w.Header()["Content-Type"] = contentTypeJSON
	w.WriteHeader(code)
	_, _ = w.Write(raw)
}

// maxBodyBytes bounds a request body. It exceeds the limit of the store, as a body may be indented.
const maxBodyBytes = 2 << 20

// readJSONObject reads the request's body, which must be a JSON object with at least one key. If it
// is not, an error response has been sent and ok is false.
func readJSONObject(w http.ResponseWriter, r *http.Request) (raw []byte, ok bool) {
	if r.ContentLength < 0 || r.ContentLength == 0 && r.Header.Get("Content-Length") == "" {
		writeErrorPage(w, http.StatusLengthRequired, "Content-Length is missing")
		return nil, false
	}
	raw, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBodyBytes))
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		why := fmt.Sprintf("the body is larger than %d bytes", tooLarge.Limit)
		writeErrorPage(w, http.StatusRequestEntityTooLarge, why)
		return nil, false
	}
	if err != nil {
		writeErrorPage(w, http.StatusBadRequest, "read the body: "+err.Error())
		return nil, false
	}
	var object map[string]json.RawMessage
	if err := json.Unmarshal(raw, &object); err != nil {
		writeErrorPage(w, http.StatusBadRequest, "the body is not a JSON object: "+err.Error())
		return nil, false
	}
	if len(object) == 0 {
		writeErrorPage(w, http.StatusBadRequest, "the body is an empty JSON object")
		return nil, false
	}
	return raw, true
}
