package doctor

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/postgres"
)

// fileSettings is a server with these rows in pg_file_settings: name, setting and sourcefile.
type fileSettings struct {
	inspection.Server
	dataDir string
	rows    [][3]string
}

func (f fileSettings) DataDir() string { return f.dataDir }

func (f fileSettings) Query(context.Context, string) (rows [][]*string, _ error) {
	for _, r := range f.rows {
		rows = append(rows, []*string{&r[0], &r[1], &r[2]})
	}
	return rows, nil
}

//evidence:wrong-setting
func TestOwnCertificateIsFoundWhereverItIsSet(t *testing.T) {
	const base, auto = "/data/postgresql.base.conf", "/data/postgresql.auto.conf"
	type parameters = map[string]string
	on, own := [3]string{"ssl", "on", base}, [3]string{"ssl_cert_file", "/own.crt", base}
	ownParameter := parameters{"ssl_cert_file": "/own.crt"}
	for name, c := range map[string]struct {
		rows           [][3]string
		parameters     parameters
		hasDefaultFile bool
		wantSource     string // "" for no certificate of the operator's
	}{
		"nothing":            {hasDefaultFile: true},
		"in the base file":   {rows: [][3]string{on, own}, wantSource: base},
		"in the parameters":  {parameters: ownParameter, wantSource: "postgresql.parameters"},
		"the default file":   {rows: [][3]string{on}, hasDefaultFile: true, wantSource: base},
		"only ssl":           {parameters: parameters{"ssl": "on"}},
		"turned off":         {rows: [][3]string{on, own}, parameters: parameters{"ssl": "off"}},
		"the package's file": {rows: [][3]string{on, {"ssl_cert_file", "/etc/ssl/certs/ssl-cert-snakeoil.pem", base}}},
		"ALTER SYSTEM": {
			rows:       [][3]string{own, {"ssl_cert_file", "/altered.crt", auto}},
			parameters: ownParameter, wantSource: auto,
		},
	} {
		server := fileSettings{dataDir: t.TempDir(), rows: c.rows}
		if c.hasDefaultFile {
			if err := os.WriteFile(filepath.Join(server.dataDir, "server.crt"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		got, err := ReadServerTLS(t.Context(), server, postgres.Settings{Parameters: c.parameters})
		has := got.HasOwnCertificate()
		if err != nil || has != (c.wantSource != "") || has && got.Source != c.wantSource {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}
