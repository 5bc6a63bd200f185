// Package document reads configurations: the file of a member, for package config, and the dynamic
// configuration that the members of a cluster share, for package ha.
//
// A [Tree] is a document, or several merged ones, with the source location of each value. A
// [Section] reads one mapping of it, and a [Reader] collects all problems with their locations.
// [Patch] changes a JSON document by Patroni's rules. The package links no YAML parser: that is in
// package config.
package document
