package config

import (
	"math"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// Watchdog is the section watchdog.
type Watchdog struct {
	Mode         string // off, automatic or required
	Device       string
	SafetyMargin int    // seconds; -1: the device counts half of the ttl
	Driver       string // default or testing
}

func (c *Config) readWatchdog(s *document.Section) {
	mode := "automatic"
	switch v := s.Get("mode").(type) {
	case bool: // `mode: off` is a boolean in YAML 1.1
		if !v {
			mode = "off"
		} else {
			s.FailValue("mode", "off, automatic or required", "")
		}
	default:
		mode = s.OneOf("mode", "automatic", "off", "required", "auto", "require", "disable", "disabled", "false")
		switch mode {
		case "auto":
			mode = "automatic"
		case "require":
			mode = "required"
		case "disable", "disabled", "false":
			mode = "off"
		}
	}
	c.Watchdog = Watchdog{
		Mode:         mode,
		Device:       s.Text("device", "/dev/watchdog"),
		SafetyMargin: int(s.Integer("safety_margin", 5, -1, math.MaxInt32, "s")),
		Driver:       s.OneOf("driver", "default", "testing"),
	}
	s.Done()
}

// settings converts the section to the form that a node uses.
func (w *Watchdog) settings() ha.WatchdogSettings {
	s := ha.WatchdogSettings{SafetyMargin: time.Duration(w.SafetyMargin) * time.Second}
	switch w.Mode {
	case "automatic":
		s.Mode = ha.WatchdogAutomatic
	case "required":
		s.Mode = ha.WatchdogRequired
	}
	return s
}
