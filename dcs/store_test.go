package dcs_test

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// Client implements the store interface that a node needs.
var _ ha.Store = (*dcs.Client)(nil)
