package process

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestParsePidFile(t *testing.T) {
	for name, tc := range map[string]struct {
		text string
		want *PidFile
	}{
		"whole": {
			"4711\n/data\n1762000000\n5432\n/run/postgresql\n127.0.0.1\n  1234567     98304\nready   \n",
			&PidFile{
				pid: 4711, dataDir: "/data", Port: 5432, SocketDir: "/run/postgresql", listen: "127.0.0.1",
				shmKey: 1234567, shmID: 98304, Status: "ready",
			},
		},
		"negative key, no socket": {
			"4711\n/data\n1762000000\n5432\n\n*\n18446744071562067968 5\nstandby \n",
			&PidFile{
				pid: 4711, dataDir: "/data", Port: 5432, listen: "*",
				shmKey: -2147483648, shmID: 5, Status: "standby",
			},
		},
		"half written": {"4711\n/data\n", &PidFile{pid: 4711, dataDir: "/data", shmID: -1}},
		"single user":  {"-4711\n/data\n", &PidFile{pid: 4711, standalone: true, dataDir: "/data", shmID: -1}},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := parsePidFile(tc.text)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.want, got, cmp.AllowUnexported(PidFile{})); diff != "" {
				t.Error(diff)
			}
		})
	}
	for _, bad := range []string{"", "x\n", "0\n"} {
		if _, err := parsePidFile(bad); err == nil {
			t.Errorf("%q was taken", bad)
		}
	}
}
