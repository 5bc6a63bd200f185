// Package restapi holds the JSON documents that agents and tools exchange over the REST API: the
// server writes them and the client reads them. The response of GET /cluster is in package
// overview, and those that package restclient returns are in package restjson.
//
// Fields keep Patroni's names and order. What tanist adds begins with "tanist".
package restapi
