package wire

import (
	"log/slog"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/flight"
)

// Recorder opens the flight record in file. Without a file, the recorder is nil.
func Recorder(file string, log *slog.Logger) (_ ha.Recorder, end func(), _ error) {
	if file == "" {
		return nil, func() {}, nil
	}
	record, err := flight.Open(flight.Options{File: file, Logger: log})
	if err != nil {
		return nil, nil, err
	}
	return record, func() {
		if err := record.Close(); err != nil {
			log.Warn("the flight record could not be closed", "error", err)
		}
	}, nil
}
