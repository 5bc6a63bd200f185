package main

import (
	"errors"
	"strconv"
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

// seconds is a flag for whole seconds, with or without a unit.
type seconds int

func (s *seconds) Type() string   { return "seconds" }
func (s *seconds) String() string { return strconv.Itoa(int(*s)) }

func (s *seconds) Set(text string) error {
	if n, err := wholeNumber(text); err == nil {
		text = n + "s"
	}
	d, err := moment.ParseDuration(text)
	if err != nil || d%time.Second != 0 {
		return errors.New("it must be a whole number of seconds, such as 30, 30s or 1min")
	}
	*s = seconds(d / time.Second)
	return nil
}
