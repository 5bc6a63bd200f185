// Package restjson defines the responses of the REST API that package restclient returns: [Status]
// for GET /patroni, and [Setting] for GET /settings. restclient has an alias for each of the two.
// They are defined here because the server writes them too.
//
// Fields keep Patroni's names and order. What tanist adds begins with "tanist".
package restjson
