package restapi

import "time"

// RouteLine is one line of GET /route. Releases before 0.4.0 send only Route.
type RouteLine struct {
	Route
	Scope   string            `json:"scope,omitempty"`
	Name    string            `json:"name,omitempty"`
	Members map[string]string `json:"members,omitempty"` // the api_url of each, by name
}

// Route is the part of a line whose change is sent at once.
type Route struct {
	State    RouteState `json:"state"`
	Timeline uint32     `json:"timeline,omitempty"`
	ConnURL  string     `json:"conn_url,omitempty"`
	Standby  bool       `json:"standby,omitempty"` // its server is one, or starts as one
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
