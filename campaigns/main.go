//go:build linux

// Command campaigns runs the long tests of tanist on real processes. Each passes or fails.
//
//	go run ./campaigns               list them
//	go run ./campaigns NAME [flags]  run one; -h lists its flags
//
// Each is a package below this folder. Its documentation explains its checks and its exit codes.
package main

import (
	"github.com/tanist-ha/tanist/campaigns/all"
	"github.com/tanist-ha/tanist/internal/testing/harness/cli"
)

func main() { cli.Main("campaigns", all.Campaigns) }
