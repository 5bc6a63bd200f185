package main

import (
	"time"

	"github.com/tanist-ha/tanist/internal/moment"
)

// duration is a flag that takes the units of PostgreSQL as well as those of Go.
type duration time.Duration

func (d *duration) Type() string { return "duration" }

func (d *duration) String() string {
	if *d == 0 {
		return "" // the help shows no default
	}
	return time.Duration(*d).String()
}

func (d *duration) Set(text string) error {
	parsed, err := moment.ParseDuration(text)
	*d = duration(parsed)
	return err
}
