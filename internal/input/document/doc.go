// Package document reads configurations: the file of a member, in package config, and the document
// that the members of a cluster share, in package ha.
//
// A [Tree] is a document, or several merged ones, with the places that its values come from. A
// [Section] reads one mapping of it, and a [Reader] collects what is wrong, all at once and with
// its place. [Patch] changes a JSON document by the rules of Patroni. It links no reader of YAML:
// that is in package config.
package document
