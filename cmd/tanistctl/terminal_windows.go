package main

import (
	"context"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/windows"
)

// defaultEditors are tried in turn if EDITOR is not set.
var defaultEditors = []string{"notepad"}

// editorCommand goes through the shell, as EDITOR may have arguments. cmd.exe does not follow the
// quoting rules of os/exec, so the line is written out.
func editorCommand(ctx context.Context, editor, file string) *exec.Cmd {
	if _, err := os.Stat(editor); err == nil { // a bare path, which may have spaces
		editor = `"` + editor + `"`
	}
	cmd := exec.CommandContext(ctx, "cmd.exe")
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd.exe /d /s /c "` + editor + ` "` + file + `""`}
	return cmd
}

// setEcho says whether the console shows what is typed. It fails if the input is no console.
func setEcho(_ context.Context, on bool) error {
	console := windows.Handle(os.Stdin.Fd())
	var mode uint32
	if err := windows.GetConsoleMode(console, &mode); err != nil {
		return err
	}
	if on {
		return windows.SetConsoleMode(console, mode|windows.ENABLE_ECHO_INPUT)
	}
	return windows.SetConsoleMode(console, mode&^windows.ENABLE_ECHO_INPUT)
}

// enableEscapes makes the console understand the sequences for colours and for clearing the screen.
// Errors mean that the output is no console, and then there is nothing to set.
func enableEscapes() (restore func()) {
	console := windows.Handle(os.Stdout.Fd())
	var mode uint32
	if windows.GetConsoleMode(console, &mode) != nil {
		return func() {}
	}
	_ = windows.SetConsoleMode(console, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING)
	return func() { _ = windows.SetConsoleMode(console, mode) }
}
