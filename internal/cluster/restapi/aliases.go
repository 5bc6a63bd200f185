package restapi

import "github.com/tanist-ha/tanist/rest/restjson"

// The documents that package restjson defines for users of the client.
type (
	Status      = restjson.Status
	WALState    = restjson.WALState
	Agent       = restjson.Agent
	Replication = restjson.Replication
	XLog        = restjson.XLog
	Setting     = restjson.Setting
)

// States of a member's WAL.
const (
	WALExact      = restjson.WALExact
	WALLowerBound = restjson.WALLowerBound
	WALNone       = restjson.WALNone
)

// The sources of the value of a Setting.
const (
	FromCluster     = restjson.FromCluster
	FromMember      = restjson.FromMember
	FromAgent       = restjson.FromAgent
	FromDefault     = restjson.FromDefault
	FromAlterSystem = restjson.FromAlterSystem
	FromStart       = restjson.FromStart
	FromPrimary     = restjson.FromPrimary
	FromServer      = restjson.FromServer
)
