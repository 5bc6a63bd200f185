// Package resttest has scripted parts for testing clients of the REST API: a node whose status the
// test publishes, a store of one cluster, and peers with prepared answers.
package resttest
