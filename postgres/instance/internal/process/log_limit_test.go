package process

import (
	"errors"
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
	if err := os.WriteFile(k.LogFile+".1", []byte("last week"), 0o600); err != nil {
		t.Fatal(err)
	}
	step := func(text, want, wantSaved string) error {
		t.Helper()
		if _, err := log.file.WriteString(text); err != nil {
			t.Fatal(err)
		}
		err := k.rotateLog(4)
		got, _ := os.ReadFile(k.LogFile)
		saved, _ := os.ReadFile(k.LogFile + ".old")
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
	if text, err := os.ReadFile(k.LogFile + ".1"); string(text) != "last week" {
		t.Errorf("the file of logrotate has %q, %v", text, err)
	}
	if os.Remove(k.LogFile+".old") != nil || os.Mkdir(k.LogFile+".old", 0o700) != nil {
		t.Fatal("cannot block the copy")
	}
	if err := step("no space", "", ""); err == nil || !strings.Contains(err.Error(), "without a complete copy") {
		t.Errorf("got %v", err)
	}
}

func TestLinkedLogIsNotRotated(t *testing.T) {
	k := New(Config{LogFile: t.TempDir() + "/data.log", Log: slog.New(slog.DiscardHandler)})
	target, text := t.TempDir()+"/postgresql.log", strings.Repeat("x", 8192)
	err := errors.Join(os.WriteFile(target, []byte(text), 0o600), os.Symlink(target, k.LogFile), k.rotateLog(4096))
	if got, _ := os.ReadFile(target); err != nil || string(got) != text {
		t.Errorf("the user's file has %d bytes: %v", len(got), err)
	}
}
