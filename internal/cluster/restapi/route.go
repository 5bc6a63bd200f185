package restapi

import "time"

// Route is one line of GET /route.
type Route struct {
	State    RouteState `json:"state"`
	Timeline uint32     `json:"timeline,omitempty"`
	ConnURL  string     `json:"conn_url,omitempty"`
}

// RouteState says whether a router may send clients to a member.
type RouteState string

// The states.
const (
	RoutePrimary  RouteState = "primary"
	RouteDraining RouteState = "draining" // still the primary, and about to stop
	RouteNone     RouteState = "none"
)

const (
	// RouteContentType tells the stream from the health check that Patroni and earlier releases
	// give for an unknown path.
	RouteContentType = "application/x-ndjson"
	// RouteInterval is the longest time between two lines.
	RouteInterval = time.Second
	// MaxRouterName is the longest value of ?drain, in bytes.
	MaxRouterName = 100
)
