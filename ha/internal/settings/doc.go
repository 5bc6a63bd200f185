// Package settings reads the settings of a node from the cluster's dynamic configuration. Package
// nodeapi defines their types.
//
// [ReadSettings] is the only reader of the dynamic configuration's keys. The agent reaches it
// through package config, embedding programs through [Merge], and the REST API and tanistctl
// through package overview, so that all agree on what a value means.
package settings
