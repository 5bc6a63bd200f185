// Package restjson defines the responses of the REST API that package restclient returns: [Status]
// for GET /patroni, [Setting] for GET /settings, and [PendingRestart] for GET /pending_restart.
// restclient has aliases for the first two. They are defined here because the server writes them
// too.
//
// The fields of Status keep Patroni's names and order. What tanist adds begins with "tanist".
package restjson
