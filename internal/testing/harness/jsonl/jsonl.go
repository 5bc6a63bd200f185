// Package jsonl reads and writes result files, which hold one JSON object per line. An empty path
// means that the user wants no file.
//
// A benchmark that can resume calls [Read] to skip what earlier runs have done, and [Append] after
// each result. The others call [Create].
package jsonl

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
)

// Read returns the results in a file, or none if the file does not exist.
func Read[T any](path string) ([]T, error) {
	f, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	var results []T
	for decoder := json.NewDecoder(f); ; {
		var result T
		if err := decoder.Decode(&result); errors.Is(err, io.EOF) {
			return results, nil
		} else if err != nil {
			return nil, fmt.Errorf("read %s, record %d: %w", path, len(results)+1, err)
		}
		results = append(results, result)
	}
}

// Append adds results to a file. It creates the file if necessary, even without results.
func Append[T any](path string, results ...T) error {
	if path == "" {
		return nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	for _, result := range results {
		if err := json.NewEncoder(f).Encode(result); err != nil {
			return errors.Join(err, f.Close())
		}
	}
	return f.Close()
}

// Writer encodes results into a file or a stream.
type Writer struct {
	*json.Encoder
	file *os.File // nil for a stream
}

// Create returns a writer that replaces the file. If path is empty, it writes to fallback.
func Create(path string, fallback io.Writer) (*Writer, error) {
	if path == "" {
		return &Writer{Encoder: json.NewEncoder(fallback)}, nil
	}
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	return &Writer{json.NewEncoder(f), f}, nil
}

// Close closes the file, if there is one.
func (w *Writer) Close() error {
	if w.file == nil {
		return nil
	}
	return w.file.Close()
}
