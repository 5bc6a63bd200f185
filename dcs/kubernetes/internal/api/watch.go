package api

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Event is a change of an object.
type Event struct {
	Resource Resource
	Object   *Object
	Deleted  bool // also: it has lost a label of the selector
}

// Watch says which changes a Stream reports.
type Watch struct {
	Resource Resource
	Selector string
	Except   string        // the name of an object to leave out; may be empty
	After    string        // the resourceVersion of a List with the same selector
	Timeout  time.Duration // after which the server ends the stream; 0 leaves that to the server
}

// Stream is a watch. It ends with the context that opened it.
type Stream struct {
	// Rest is the watch that goes on after the last change that Next has returned.
	Rest Watch

	body    io.ReadCloser
	decoder *json.Decoder
}

// Watch opens a stream.
func (c *Client) Watch(ctx context.Context, w Watch) (*Stream, error) {
	req := request{verb: "watch", method: http.MethodGet, resource: w.Resource, query: url.Values{
		"labelSelector": {w.Selector}, "watch": {"true"}, "resourceVersion": {w.After},
	}}
	if w.Except != "" {
		req.query.Set("fieldSelector", "metadata.name!="+w.Except)
	}
	if w.Timeout > 0 {
		req.query.Set("timeoutSeconds", strconv.Itoa(int(w.Timeout.Seconds())))
		req.query.Set("allowWatchBookmarks", "true") // or Rest is soon too old for a busy server
	}
	if w.Resource == Pods {
		req.accept = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json"
	}
	body, err := c.open(ctx, req)
	if err != nil {
		return nil, err
	}
	return &Stream{w, body, json.NewDecoder(body)}, nil
}

// Next waits for a change. After an error the stream has ended: with io.EOF, in an orderly way.
func (s *Stream) Next() (Event, error) {
	for {
		var raw struct {
			Type   string          `json:"type"`
			Object json.RawMessage `json:"object"`
		}
		if err := s.decoder.Decode(&raw); err != nil {
			return Event{}, err
		}
		if raw.Type == "ERROR" {
			return Event{}, fmt.Errorf("the API server ends the watch: %s", raw.Object)
		}
		e := Event{Resource: s.Rest.Resource, Object: &Object{}, Deleted: raw.Type == "DELETED"}
		if err := json.Unmarshal(raw.Object, e.Object); err != nil {
			return Event{}, err
		}
		if s.Rest.After = e.Object.Metadata.ResourceVersion; raw.Type != "BOOKMARK" {
			return e, nil
		}
	}
}

// Close ends the watch.
func (s *Stream) Close() error { return s.body.Close() }
