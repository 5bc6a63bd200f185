package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/config/yamlfile"
	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/operate"
)

func (a *app) showConfigCommand() *cobra.Command {
	return &cobra.Command{
		Use:               "show-config [CLUSTER]",
		Short:             "Print the dynamic configuration",
		Example:           `  tanistctl show-config`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			_, c, err := a.loadFromArgs(cmd.Context(), args)
			if err != nil || c.Config == nil {
				return err
			}
			text, err := asYAML(c.Config.Raw)
			fmt.Fprint(a.out, text)
			return err
		},
	}
}

// editOptions holds the options of edit-config.
type editOptions struct {
	set, pg        []string // KEY=VALUE
	apply, replace string   // files, "-" for the standard input
	force, quiet   bool
	skipLoginTest  bool
	draft          string // the file saved by the editor, empty if none was opened
}

func (a *app) editConfigCommand() *cobra.Command {
	var e editOptions
	var ttl seconds
	cmd := &cobra.Command{
		Use:   "edit-config [OPTIONS] [CLUSTER]",
		Short: "Change the dynamic configuration",
		Long: "Changes the dynamic configuration, which all members share. Without an option, it opens the " +
			"configuration in $EDITOR.\n" +
			"Settings that are invalid or have no effect are reported before anything is written.\n" +
			"A change of pg_hba or pg_ident is undone if it locks a member out.",
		Example: `  tanistctl edit-config
  tanistctl edit-config --ttl 20 -s failsafe_mode=true
  tanistctl edit-config -p work_mem=64MB -p log_statement=null   # null removes
  tanistctl edit-config --apply changes.yml --force`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("ttl") {
				timeouts, err := timeoutsForTTL(int(ttl))
				if err != nil {
					return err
				}
				e.set = append(timeouts, e.set...)
			}
			return a.editConfig(cmd.Context(), args, e)
		},
	}
	f := cmd.Flags()
	f.BoolVarP(&e.quiet, "quiet", "q", false, "do not show the diff")
	f.StringArrayVarP(&e.set, "set", "s", nil, "set a value, as KEY=VALUE; dots separate sections")
	f.StringArrayVarP(&e.pg, "pg", "p", nil, "set a PostgreSQL parameter, as NAME=VALUE")
	f.Var(&ttl, "ttl", "set ttl to `SECONDS`, with matching loop_wait, retry_timeout and tanist.minimum_ttl")
	f.StringVar(&e.apply, "apply", "", "merge a file of changes, - for the standard input")
	f.StringVar(&e.replace, "replace", "", "replace the whole configuration with a file, - for the standard input")
	f.BoolVar(&e.force, "force", false, "ask nothing")
	addLoginTestFlag(cmd, &e.skipLoginTest)
	return cmd
}

func (a *app) editConfig(ctx context.Context, args []string, e editOptions) error {
	scope, c, err := a.loadFromArgs(ctx, args)
	if err != nil {
		return err
	}
	if c.Config == nil {
		return fmt.Errorf("cluster %s has no dynamic configuration yet", scope)
	}
	err = a.changeConfig(ctx, scope, c, &e)
	switch {
	case e.draft == "":
	case err == nil, errors.Is(err, errAborted), errors.Is(err, errNotApplied):
		_ = os.Remove(e.draft) // at worst a temporary file remains
	default:
		return hinted.Wrap(err, "your edits are saved in "+e.draft+": correct that file, and pass it to --replace")
	}
	return err
}

// errNotApplied means that the user declined the final confirmation.
var errNotApplied = refuse("Not applied")

func (a *app) changeConfig(ctx context.Context, scope string, c dcs.Cluster, e *editOptions) error {
	before, err := asYAML(c.Config.Raw)
	if err != nil {
		return err
	}
	next, err := a.applyEdits(ctx, scope, c.Config.Raw, before, e)
	if err != nil {
		return err
	}
	return a.storeConfig(ctx, scope, c, next, e)
}

// storeConfig shows how next differs from the configuration of c, and stores it.
func (a *app) storeConfig(ctx context.Context, scope string, c dcs.Cluster, next []byte, e *editOptions) error {
	if config.Same(c.Config.Raw, next) {
		if !e.quiet {
			fmt.Fprintln(a.out, "Not changed")
		}
		return nil
	}
	if !e.quiet && dcs.CheckConfig(next) == nil { // one that is too large is refused without its diff
		if err := a.printConfigChange(c.Config.Raw, next); err != nil {
			return err
		}
	}
	cluster, err := a.cluster(ctx, scope)
	if err != nil {
		return err
	}
	ctx, release := untilHangup(ctx) // untested access rules must be undone
	defer release()
	return cluster.EditConfig(ctx, operate.EditConfigOptions{
		Replace: next, Version: c.Config.Version, SkipLoginTest: e.skipLoginTest,
		Confirm: func() error { return a.confirmEdit(ctx, e) }, Progress: a.printUnmarked,
	})
}

// printConfigChange prints the diff of two dynamic configurations.
func (a *app) printConfigChange(old, next []byte) error {
	before, errBefore := asYAML(old)
	after, err := asYAML(next)
	if err = errors.Join(errBefore, err); err != nil {
		return err
	}
	changes := diff.Diff("before", []byte(before), "after", []byte(after))
	_, changes, _ = bytes.Cut(changes, []byte("\n")) // "diff before after"
	a.printDiff(string(changes))
	return nil
}

// printDiff prints changes, in colour on a terminal.
func (a *app) printDiff(changes string) {
	f, isFile := a.screen.(*os.File)
	if _, plain := a.getenv("NO_COLOR"); plain || !isFile || !isTerminal(f) {
		fmt.Fprintln(a.out, changes)
		return
	}
	colours := map[byte]string{'-': "\x1b[31m", '+': "\x1b[32m", '@': "\x1b[36m"}
	for line := range strings.SplitSeq(changes, "\n") {
		if line != "" {
			fmt.Fprint(a.screen, colours[line[0]])
		}
		fmt.Fprint(a.out, line)
		fmt.Fprint(a.screen, "\x1b[0m\n")
	}
}

func isTerminal(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

func (a *app) confirmEdit(ctx context.Context, e *editOptions) error {
	if e.force {
		return nil
	}
	if e.apply == "-" || e.replace == "-" {
		return refuse("Use --force option to apply changes")
	}
	return a.confirmOrAbort(ctx, "Apply these changes?", errNotApplied.Error())
}

// applyEdits returns the configuration after all changes: --replace, then --apply, then the single
// values. Without any of them it opens the editor.
func (a *app) applyEdits(ctx context.Context, scope string, raw []byte, text string, e *editOptions) ([]byte, error) {
	if e.replace == "" && e.apply == "" && len(e.set)+len(e.pg) == 0 {
		return a.runEditor(ctx, scope, raw, text, e)
	}
	var err error
	if e.replace != "" {
		if raw, err = a.readChanges(e.replace); err != nil {
			return nil, err
		}
	}
	if e.apply != "" {
		patch, err := a.readChanges(e.apply)
		if err != nil {
			return nil, err
		}
		if raw, _, err = config.Patch(raw, patch); err != nil {
			return nil, err
		}
	}
	for _, pair := range e.set {
		if raw, err = setValue(raw, "", pair); err != nil {
			return nil, err
		}
	}
	for _, pair := range e.pg {
		if raw, err = setValue(raw, parametersPath, pair); err != nil {
			return nil, err
		}
	}
	return raw, nil
}

// readInput reads a file, or the standard input for "-".
func (a *app) readInput(name string, limit int64) ([]byte, error) {
	if name == "-" {
		return files.ReadAll("the standard input", a.in, limit)
	}
	return files.ReadFile(name, limit)
}

func (a *app) readChanges(name string) ([]byte, error) {
	text, err := a.readInput(name, files.Text)
	if err != nil {
		return nil, fmt.Errorf("read the changes: %w", err)
	}
	return config.JSON(name, text)
}

// runEditor opens text, the YAML form of raw, in the user's editor and returns the result as JSON.
func (a *app) runEditor(ctx context.Context, scope string, raw []byte, text string, e *editOptions) ([]byte, error) {
	editor, _ := a.getenv("EDITOR")
	for _, other := range defaultEditors {
		if _, err := exec.LookPath(other); editor == "" && err == nil {
			editor = other
		}
	}
	if editor == "" {
		return nil, refuse("EDITOR variable is not set. editor or vi are not available")
	}
	dir, _ := a.getenv("TMPDIR")
	f, err := os.CreateTemp(dir, strings.ReplaceAll(scope, "/", "-")+"-config-*.yaml")
	if err != nil {
		return nil, fmt.Errorf("make a file for the editor: %w", err)
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Close()); err != nil {
		_ = os.Remove(f.Name())
		return nil, fmt.Errorf("write the file for the editor: %w", err)
	}
	cmd := editorCommand(ctx, editor, f.Name())
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		_ = os.Remove(f.Name()) // an editor exits with an error to discard the changes
		return nil, fmt.Errorf("edit with %s: %w; nothing was changed", editor, err)
	}
	e.draft = f.Name()
	if left, err := files.ReadFile(e.draft, files.Text); err == nil && string(left) == text {
		return raw, nil
	}
	return a.readChanges(e.draft)
}

// asYAML converts JSON to block-style YAML with sorted keys.
func asYAML(raw []byte) (string, error) {
	root, err := yamlfile.FromJSON(raw)
	if err != nil {
		return "", fmt.Errorf("read the dynamic configuration: %w", err)
	}
	sortKeys(root)
	text, err := yamlfile.Write(root)
	return string(text), err
}
