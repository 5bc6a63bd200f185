package embedetcd_test

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/dcs/internal/storetest"
	"github.com/tanist-ha/tanist/internal/setup/jointoken"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

// TestDataOfAnEarlierRelease opens the directory of a member of each earlier format, and reads the
// keys that a cluster of that release has left there. Format 1 is of the first release: one node,
// killed while it led, after a restart; a second member key and a request for a switchover were put
// by hand. Format 2 is of 0.2.0: two nodes in synchronous and failsafe mode, with a permanent slot,
// killed after two switchovers and with a third one scheduled. Formats 3 and 4 are the same of
// 0.3.0 and 0.4.0, with a logical slot too. Format 5 is the same of 0.5.0, with sites and a
// verified backup. That cluster was then restored, and later upgraded with a keeper; its data were
// taken before each --finish. Format 6 is of 0.6.0: two hosts from tanist init and tanist join,
// with the same switchovers, a backup schedule, a backup, and a used and an unused token.
// Format 7 is the same of 0.7.0, with pgBackRest and no unused token. From that repository, tanist
// init made a staging copy, and rebuilt the cluster; its data were taken before the --finish.
//
//tier:norace
func TestDataOfAnEarlierRelease(t *testing.T) {
	for _, name := range []string{
		"release-1", "release-2", "release-3", "release-4", "release-5", "release-5-restored", "release-5-keeper",
		"release-7", "release-7-rebuilt",
	} {
		t.Run(name, func(t *testing.T) { openReleased(t, "testdata/"+name, "demo") })
	}
	t.Run("release-6", func(t *testing.T) { checkUnusedToken(t, openReleased(t, "testdata/release-6", "demo")) })
	t.Run("release-7-copy", func(t *testing.T) { openReleased(t, "testdata/release-7-copy", "staging") })
}

// checkUnusedToken checks that the token of format 6 would admit a host until it expires.
func checkUnusedToken(t *testing.T, backend dcs.Backend) {
	token, err := jointoken.Parse(
		"tanist1_rfyslrtpq5fjp6nco2a7eajihjvtqn2rao62h6sqp6pw6u6qhp54cedfd6lcgsfkp6ubot7bvt7kpxdkfwzxaxbdexna")
	if err != nil {
		t.Fatal(err)
	}
	ca, err := authority.New("SSYITCU5PM5BFLB5R3NP7V5PSZ", "")
	if err != nil {
		t.Fatal(err)
	}
	records, err := jointoken.Load(within(t, testTimeout), backend, "/service/demo/", token.Expires().Add(-time.Second))
	if err != nil {
		t.Fatal(err)
	}
	if r := records.Find(token.ID()); r == nil || !r.Matches(ca, token) || r.Claim.Name != "" {
		t.Errorf("token %s is not valid and unused in %+v", token, records.All)
	}
}

func openReleased(t *testing.T, name, scope string) dcs.Backend {
	dir := t.TempDir()
	unpack(t, name+".tar.gz", dir)
	configs, err := embedetcd.Local(1, dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	configs[0].DataDir = dir
	configs[0].AdvertisePeerURLs = []string{"http://127.0.6.1:2380"} // one of several members must not move
	servers := startAll(t, configs)
	backend := open(t, etcd3.Config{Endpoints: servers[0].Endpoints()})
	client := dcs.NewClient(backend, dcs.Options{Scope: scope, Name: "reader"})
	c, err := client.Load(within(t, testTimeout))
	if err != nil {
		t.Fatal(err)
	}
	storetest.CheckStored(t, c, name+".json")
	return backend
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
