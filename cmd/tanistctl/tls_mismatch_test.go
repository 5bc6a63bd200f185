package main

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"net/http"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/tls/authority"
)

func TestDoctorNamesTheMissingTLSKey(t *testing.T) {
	ca, err := authority.New("MRZXK4TFMFWGY6LSMFXGI33NGE", "")
	if err != nil {
		t.Fatal(err)
	}
	another := x509.UnknownAuthorityError{Cert: &x509.Certificate{Issuer: pkix.Name{CommonName: ca.Trust().Current}}}
	for _, c := range []struct {
		err        error
		isEmbedded bool
		want       string
	}{
		{another, true, "tls.previous_secret"},
		{http.ErrSchemeMismatch, true, "tls.allow_plain"},
		{another, false, ""}, // the secret does not protect an external DCS
		{context.DeadlineExceeded, true, ""},
		{nil, true, ""},
	} {
		cfg := &config.Config{Name: "a"}
		if c.isEmbedded {
			cfg.EmbedEtcd = &config.EmbedEtcd{FromSecret: true}
		}
		f, ok := tlsMismatch(cfg, agentReport{name: "a", err: c.err})
		if ok != (c.want != "") || !strings.Contains(f.Remedy, c.want) {
			t.Errorf("%+v: %+v", c, f)
		}
	}
}
