package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/log/printable"
	"github.com/tanist-ha/tanist/internal/mounts"
	"github.com/tanist-ha/tanist/internal/pg/sizing"
	"github.com/tanist-ha/tanist/internal/setup"
	"github.com/tanist-ha/tanist/internal/setup/jointoken"
)

const setupHelp = `It writes the configuration file, disables the distribution's PostgreSQL service if that server has
no tables, and starts tanist.service. It never changes existing data. If it is interrupted, run it again.`

func initCommand(environ []string) *cobra.Command {
	var o setup.Options
	var scope string
	var b backupFlags
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Create a cluster on this host",
		Long: "Creates a cluster, and prints the tokens with which other hosts join it. Its database is empty,\n" +
			"unless --from-backup or --copy-of restores the data and the settings from pgBackRest.\n" +
			setupHelp + "\nPATRONI_* variables become part of the file.",
		Example: "  sudo tanist init --scope batman\n  sudo tanist init --scope batman --from-backup\n" +
			"  sudo tanist init --scope staging --copy-of batman",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runSetup(cmd, &o, func(ctx context.Context) error {
				if err := b.complete(ctx, cmd); err != nil {
					return err
				}
				if b.fromBackup || b.Copy {
					return setup.InitFromBackup(ctx, o, scope, environ, b.BackupOptions)
				}
				return setup.Init(ctx, o, scope, environ)
			})
		},
	}
	cmd.Flags().StringVar(&scope, "scope", "", "the cluster's `NAME` (default: main)")
	addSetupFlags(cmd, &o, "the first address of this host")
	b.addTo(cmd)
	return cmd
}

func joinCommand() *cobra.Command {
	var o setup.Options
	var with setup.JoinOptions
	cmd := &cobra.Command{
		Use:   "join ADDRESS",
		Short: "Add this host to a cluster",
		Long: "Joins the cluster of the member at ADDRESS (HOST[:PORT] or URL), and waits until this host streams.\n" +
			setupHelp + "\nThe token from tanistctl token create is read from a prompt or standard input.",
		Example: "  sudo tanist join 10.0.0.1\n  sudo tanist join 10.0.0.1 --witness <token.txt",
		Args:    joinArguments,
		RunE: func(cmd *cobra.Command, args []string) error {
			with.Member = args[0]
			with.ReadToken = func(ctx context.Context) (string, error) { return readToken(ctx, cmd) }
			return runSetup(cmd, &o, func(ctx context.Context) error { return setup.Join(ctx, o, with) })
		},
	}
	addSetupFlags(cmd, &o, "the one from which this host reaches ADDRESS")
	cmd.Flags().BoolVar(&with.Witness, "witness", false, "run only a member of the embedded etcd, and no PostgreSQL")
	cmd.Flags().StringVar(&with.CertFile, "cert", "", "a client certificate `FILE`, if the member has verify_client")
	cmd.Flags().StringVar(&with.KeyFile, "key", "", "the `FILE` with the key of --cert")
	cmd.MarkFlagsMutuallyExclusive("site", "witness")
	cmd.MarkFlagsMutuallyExclusive("memory", "witness")
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return cmp.Or(refuseTokenIn(os.Args), err) })
	return cmd
}

func joinArguments(_ *cobra.Command, args []string) error {
	if err := refuseTokenIn(args); err != nil || len(args) == 1 {
		return err
	}
	return errors.New("give the address of one member, as in: tanist join 10.0.0.1")
}

func refuseTokenIn(args []string) error {
	if !slices.ContainsFunc(args, jointoken.IsIn) {
		return nil
	}
	return hinted.Wrap(errors.New("the token must not be an argument, because sudo and the shell log arguments"),
		"revoke it with tanistctl token revoke, create another one, and enter that at the prompt")
}

func addSetupFlags(cmd *cobra.Command, o *setup.Options, defaultAddress string) {
	f := cmd.Flags()
	f.StringVar(&o.Name, "name", "", "the member's `NAME` (default: this host's name)")
	f.StringVar(&o.Address, "address", "",
		"the `HOST` or IP address that others connect to (default: "+defaultAddress+")")
	f.StringVar(&o.Site, "site", "", "the `NAME` of the member's site, such as its region")
	f.StringVar(&o.DataDir, "data-dir", "", "PostgreSQL's data `DIRECTORY`; etcd's is DIRECTORY.etcd")
	f.Func("memory", "the `SIZE` of memory that the member may use, such as 4GB (default: all of this host's)",
		func(text string) (err error) {
			o.Memory, err = sizing.Parse(text)
			return err
		})
	f.StringVar(&o.File, "config", setup.DefaultFile, "the configuration `FILE` to write")
	f.BoolVar(&o.NoStart, "no-start", false, "write the file, but start and stop no service")
}

// runSetup completes o, and calls run with a context that Ctrl-C ends.
func runSetup(cmd *cobra.Command, o *setup.Options, run func(context.Context) error) error {
	for _, name := range []string{
		"scope", "name", "address", "site", "data-dir", "config", "copy-of", "stanza", "credentials", "to", "backup",
	} {
		if f := cmd.Flags().Lookup(name); f != nil && f.Changed && strings.TrimSpace(f.Value.String()) == "" {
			return fmt.Errorf("--%s is empty; give a value, or omit the option", name)
		}
	}
	o.Out, o.MissingVolume = printable.Writer(cmd.OutOrStdout()), mounts.System.Missing
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return run(ctx)
}

// readToken reads a line from standard input. A terminal gets a prompt, and shows no echo.
func readToken(ctx context.Context, cmd *cobra.Command) (string, error) {
	read := func() ([]byte, error) {
		return bufio.NewReader(io.LimitReader(cmd.InOrStdin(), 4096)).ReadBytes('\n')
	}
	if in, ok := cmd.InOrStdin().(*os.File); ok && term.IsTerminal(int(in.Fd())) {
		fd := int(in.Fd())
		state, err := term.GetState(fd)
		if err != nil {
			return "", fmt.Errorf("read the token: %w", err)
		}
		fmt.Fprint(cmd.ErrOrStderr(), "Token (not shown): ")
		defer fmt.Fprintln(cmd.ErrOrStderr())
		defer func() { _ = term.Restore(fd, state) }() // after Ctrl-C, too
		read = func() ([]byte, error) { return term.ReadPassword(fd) }
	}
	return readUntilDone(ctx, read)
}

// readUntilDone abandons read when ctx ends. The end of the input is no error.
func readUntilDone(ctx context.Context, read func() ([]byte, error)) (string, error) {
	var line []byte
	done := make(chan error, 1)
	go func() {
		var err error
		line, err = read()
		done <- err
	}()
	select {
	case <-ctx.Done():
		return "", context.Cause(ctx)
	case err := <-done:
		if err != nil && !errors.Is(err, io.EOF) {
			return "", fmt.Errorf("read standard input: %w", err)
		}
		return string(line), nil
	}
}
