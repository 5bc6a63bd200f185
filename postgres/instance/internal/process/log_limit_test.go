package process

import (
	"log/slog"
	"os"
	"strings"
	"testing"
)

func TestRotateLog(t *testing.T) {
	k := New(Config{LogFile: t.TempDir() + "/data.log", Log: slog.New(slog.DiscardHandler)})
	log, err := k.openServerLog()
	if err != nil {
		t.Fatal(err)
	}
	defer log.close()
	step := func(text, want, wantSaved string) error {
		t.Helper()
		if _, err := log.file.WriteString(text); err != nil {
			t.Fatal(err)
		}
		err := k.rotateLog(4)
		got, _ := os.ReadFile(k.LogFile)
		saved, _ := os.ReadFile(k.LogFile + ".1")
		if string(got) != want || string(saved) != wantSaved || log.tail() != want {
			t.Errorf("after %s, the files have %q and %q, and the tail is %q", text, got, saved, log.tail())
		}
		return err
	}
	for _, s := range [][3]string{
		{"abcd", "abcd", ""}, {"e", "", "abcde"}, {"f", "f", "abcde"}, {"0123456789", "", "23456789"},
	} {
		if err := step(s[0], s[1], s[2]); err != nil {
			t.Error(err)
		}
	}
	if os.Remove(k.LogFile+".1") != nil || os.Mkdir(k.LogFile+".1", 0o700) != nil {
		t.Fatal("cannot block the copy")
	}
	if err := step("no space", "", ""); err == nil || !strings.Contains(err.Error(), "without a complete copy") {
		t.Errorf("got %v", err)
	}
}
