package api

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
)

// Event is a change of an object.
type Event struct {
	Resource Resource
	Object   *Object
	Deleted  bool // also: it has lost a label of the selector
}

// Stream is a watch. It ends with the context that opened it.
type Stream struct {
	resource Resource
	body     io.ReadCloser
	decoder  *json.Decoder
}

// Watch reports the changes after a List with the same arguments.
func (c *Client) Watch(ctx context.Context, r Resource, selector string, after List) (*Stream, error) {
	req := request{verb: "watch", method: http.MethodGet, resource: r, query: url.Values{
		"labelSelector": {selector}, "watch": {"true"}, "resourceVersion": {after.Metadata.ResourceVersion},
	}}
	if r == Pods {
		req.accept = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json"
	}
	body, err := c.open(ctx, req)
	if err != nil {
		return nil, err
	}
	return &Stream{r, body, json.NewDecoder(body)}, nil
}

// Next waits for a change. After an error the watch is lost.
func (s *Stream) Next() (Event, error) {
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
	e := Event{Resource: s.resource, Object: &Object{}, Deleted: raw.Type == "DELETED"}
	return e, json.Unmarshal(raw.Object, e.Object)
}

// Close ends the watch.
func (s *Stream) Close() error { return s.body.Close() }
