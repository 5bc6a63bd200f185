package files

import (
	"fmt"
	"io"
	"os"
)

// Limits in bytes, which the manual states. A wrong path may lead to a device or a dump, which must
// not fill the memory.
const (
	Text = 4 << 20  // configurations, certificates and keys
	Bulk = 64 << 20 // SQL scripts and certificate revocation lists
)

// ReadFile is os.ReadFile for a file of at most limit bytes.
func ReadFile(name string, limit int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadAll(name, f, limit)
}

// ReadAll is io.ReadAll for at most limit bytes. name stands for r in the error.
func ReadAll(name string, r io.Reader, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if int64(len(data)) > limit {
		return nil, fmt.Errorf("%s is larger than the limit of %d MiB", name, limit>>20)
	}
	return data, err
}
