package doctor

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestCertificateCheckRestsAfterATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _, _ := newMember()
		m.onDisk[readsCertificates].Lock() // an earlier check is still running
		w, now := watcher{m: m}, time.Now()
		w.watchCertificates(t.Context(), now)
		if !w.certificatesDue.After(now.Add(recheckInterval)) {
			t.Error("the next round repeats the check")
		}
	})
}
