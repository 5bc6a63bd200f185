package embedetcd_test

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/dcs/internal/storetest"
)

// TestDataOfAnEarlierRelease opens the directory of a member of each earlier format, and reads the
// keys that a cluster of that release has left there. Format 1 is of the first release: one node,
// killed while it led, after a restart; a second member key and a request for a switchover were put
// by hand. Format 2 is of 0.2.0: two nodes in synchronous and failsafe mode, with a permanent slot,
// killed after two switchovers and with a third one scheduled. Formats 3 and 4 are the same of
// 0.3.0 and 0.4.0, with a logical slot too. Format 5 is the same of 0.5.0, with sites and a
// verified backup. That cluster was then restored, and later upgraded with a keeper; its data were
// taken before each --finish.
//
//tier:norace
func TestDataOfAnEarlierRelease(t *testing.T) {
	for _, name := range []string{
		"release-1", "release-2", "release-3", "release-4", "release-5", "release-5-restored", "release-5-keeper",
	} {
		t.Run(name, func(t *testing.T) { openReleased(t, "testdata/"+name) })
	}
}

func openReleased(t *testing.T, name string) {
	dir := t.TempDir()
	unpack(t, name+".tar.gz", dir)
	configs, err := embedetcd.Local(1, dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	configs[0].DataDir = dir
	servers := startAll(t, configs)
	backend := open(t, etcd3.Config{Endpoints: servers[0].Endpoints()})
	client := dcs.NewClient(backend, dcs.Options{Scope: "demo", Name: "reader"})
	c, err := client.Load(within(t, testTimeout))
	if err != nil {
		t.Fatal(err)
	}
	storetest.CheckStored(t, c, name+".json")
}

// unpack writes the files of an archive below dir.
func unpack(t testing.TB, archive, dir string) {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	plain, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for r := tar.NewReader(plain); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, filepath.FromSlash(h.Name))
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o700)
		} else {
			err = writeFile(path, r)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// writeFile streams the content: holding 64 MB of WAL in memory is slow under the race detector.
func writeFile(path string, content io.Reader) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}
