//go:build unix

package main

import (
	"context"
	"os"
	"os/exec"
)

// defaultEditors are tried in turn if EDITOR is not set.
var defaultEditors = []string{"editor", "vi"}

// editorCommand goes through the shell, as EDITOR may have arguments.
func editorCommand(ctx context.Context, editor, file string) *exec.Cmd {
	return exec.CommandContext(ctx, "/bin/sh", "-c", editor+` "$1"`, editor, file)
}

// setEcho says whether the terminal shows what is typed. It fails if the input is no terminal.
func setEcho(ctx context.Context, on bool) error {
	how := "-echo"
	if on {
		how = "echo"
	}
	cmd := exec.CommandContext(context.WithoutCancel(ctx), "stty", how)
	cmd.Stdin = os.Stdin
	return cmd.Run()
}

// enableEscapes has nothing to do: terminals understand escape sequences.
func enableEscapes() (restore func()) { return func() {} }
