// Package api makes the few requests to Kubernetes' API server that a member needs. It sends each
// request once, and reads are linearizable: they name no resourceVersion.
package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"sync/atomic"

	"github.com/tanist-ha/tanist/dcs"
)

// Client reaches one namespace. Its errors are of type *dcs.StoreError.
type Client struct {
	HTTP      *http.Client
	URL       *url.URL
	Namespace string
	// IsUrgent reports whether requests are sent although the server has asked to wait. It may be
	// nil.
	IsUrgent func() bool

	pause atomic.Pointer[pause]
}

// request is one HTTP request.
type request struct {
	verb        string // as RBAC calls it
	method      string
	resource    Resource
	name        string
	query       url.Values
	accept      string
	contentType string
	body        any
}

// Get returns nil if the object does not exist.
func (c *Client) Get(ctx context.Context, r Resource, name string) (*Object, error) {
	o, err := c.object(ctx, request{verb: "get", method: http.MethodGet, resource: r, name: name})
	if code(err) == http.StatusNotFound {
		return nil, nil
	}
	return o, err
}

// List is the objects of a resource at one moment.
type List struct {
	Metadata Metadata  `json:"metadata"`
	Items    []*Object `json:"items"`
}

// List returns the objects that selector selects. Of pods it returns only the metadata.
func (c *Client) List(ctx context.Context, r Resource, selector string) (List, error) {
	req := request{verb: "list", method: http.MethodGet, resource: r, query: url.Values{"labelSelector": {selector}}}
	if r == Pods {
		req.accept = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"
	}
	var list List
	err := c.do(ctx, req, &list)
	if err == nil && list.Metadata.ResourceVersion == "" {
		err = c.badReply(req, errors.New("it is no list"))
	}
	return list, err
}

// Create creates an object.
func (c *Client) Create(ctx context.Context, r Resource, o *Object) (*Object, error) {
	return c.object(ctx, request{verb: "create", method: http.MethodPost, resource: r, body: o})
}

// Merge changes an object, and returns the result.
func (c *Client) Merge(ctx context.Context, r Resource, name string, m Merge) (*Object, error) {
	return c.object(ctx, request{verb: "patch", method: http.MethodPatch, resource: r, name: name,
		contentType: "application/merge-patch+json", body: m})
}

// Patch applies all operations to an object or none, and returns the result.
func (c *Client) Patch(ctx context.Context, r Resource, name string, ops []Operation) (*Object, error) {
	return c.object(ctx, request{verb: "patch", method: http.MethodPatch, resource: r, name: name,
		contentType: "application/json-patch+json", body: ops})
}

// PatchBriefly is Patch, but the reply has only the new version. It asks for a table without the
// object: the metadata alone would be all that Endpoints have.
func (c *Client) PatchBriefly(ctx context.Context, r Resource, name string, ops []Operation) (dcs.Version, error) {
	req := request{verb: "patch", method: http.MethodPatch, resource: r, name: name,
		accept: "application/json;as=Table;g=meta.k8s.io;v=v1,application/json",
		query:  url.Values{"includeObject": {"None"}}, contentType: "application/json-patch+json", body: ops}
	var table Object
	err := c.do(ctx, req, &table)
	if err == nil && table.Version() <= 0 {
		err = c.badReply(req, errors.New("its resourceVersion is no number"))
	}
	return table.Version(), err
}

// DeleteAll deletes the objects that selector selects.
func (c *Client) DeleteAll(ctx context.Context, r Resource, selector string) error {
	return c.do(ctx, request{verb: "deletecollection", method: http.MethodDelete, resource: r,
		query: url.Values{"labelSelector": {selector}}}, &struct{}{})
}

// Delete deletes o, but no later object of its name. It needs only the right "deletecollection".
func (c *Client) Delete(ctx context.Context, r Resource, o *Object) error {
	options := struct {
		Preconditions Metadata `json:"preconditions"`
	}{Metadata{UID: o.UID()}}
	return c.do(ctx, request{verb: "deletecollection", method: http.MethodDelete, resource: r,
		query: url.Values{"fieldSelector": {"metadata.name=" + o.Metadata.Name}}, body: options}, &struct{}{})
}

func (c *Client) object(ctx context.Context, req request) (*Object, error) {
	var o Object
	if err := c.do(ctx, req, &o); err != nil {
		return nil, err
	}
	if o.UID() == "" || o.Version() <= 0 {
		return nil, c.badReply(req, errors.New("it has no uid, or its resourceVersion is no number"))
	}
	return &o, nil
}

func (c *Client) do(ctx context.Context, req request, reply any) error {
	body, err := c.open(ctx, req)
	if err != nil {
		return err
	}
	defer body.Close()
	raw, err := io.ReadAll(body)
	if err != nil {
		return c.noReply(ctx, req, err)
	}
	if err := json.Unmarshal(raw, reply); err != nil {
		return c.badReply(req, err)
	}
	return nil
}

// open sends a request, and returns the body of a successful response.
func (c *Client) open(ctx context.Context, req request) (io.ReadCloser, error) {
	r, err := c.encode(ctx, req)
	if err != nil {
		return nil, fmt.Errorf("kubernetes %s: %w", req, err)
	}
	if err := c.awaitPause(ctx, req); err != nil {
		return nil, err
	}
	res, err := c.HTTP.Do(r)
	if err != nil {
		return nil, c.noReply(ctx, req, err)
	}
	if res.StatusCode >= http.StatusMultipleChoices {
		defer res.Body.Close()
		return nil, c.refusal(req, res)
	}
	return res.Body, nil
}

func (c *Client) encode(ctx context.Context, req request) (*http.Request, error) {
	var body []byte
	if req.body != nil {
		var err error
		if body, err = json.Marshal(req.body); err != nil {
			return nil, err
		}
	}
	u := c.URL.JoinPath("api/v1/namespaces", c.Namespace, string(req.resource), req.name)
	u.RawQuery = req.query.Encode()
	r, err := http.NewRequestWithContext(ctx, req.method, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Accept", cmp.Or(req.accept, "application/json"))
	if body != nil {
		r.Header.Set("Content-Type", cmp.Or(req.contentType, "application/json"))
	}
	return r, nil
}

func (r request) String() string { return r.verb + " " + path.Join(string(r.resource), r.name) }
