//go:build linux

package soak

func stateCells() []cell { return nil }
