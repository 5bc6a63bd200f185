package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/setup"
	"github.com/tanist-ha/tanist/internal/setup/generate"
)

const generateExamples = `  # Configure the first member of a new cluster, and then another member
  tanist --generate-sample-config /etc/patroni/patroni.yml --scope batman --name node1 \
    --members node1=10.0.0.1,node2=10.0.0.2,node3=10.0.0.3
  tanist --generate-config node2.yml --from /etc/patroni/patroni.yml --name node2

  # Configure a server that is already running, with an external DCS
  tanist --generate-config node1.yml --create-roles --store etcd3://10.0.0.7,10.0.0.8,10.0.0.9`

// generateFlags are the options that write a configuration instead of running an agent.
type generateFlags struct {
	generate.Options
	sample, config, createRoles, witness bool
	dsn, from                            string
}

func (g *generateFlags) addTo(root *cobra.Command) {
	root.Example = generateExamples
	f := root.Flags()
	f.BoolVar(&g.sample, "generate-sample-config", false,
		"write the configuration of a new cluster's first member to FILE or standard output, and exit")
	f.BoolVar(&g.config, "generate-config", false,
		"like --generate-sample-config, but for a server that is running on this machine, or with --from for an "+
			"additional member")
	f.StringVar(&g.Scope, "scope", "", "when generating: the cluster's `NAME` (default: cluster_name, or main)")
	f.StringVar(&g.Name, "name", "", "when generating: the member's `NAME` (default: this machine's)")
	f.StringVar(&g.Address, "address", "", "when generating: the member's `HOST` or IP address (default: this "+
		"machine's)")
	f.StringVar(&g.Site, "site", "", "when generating: the `NAME` of the member's site, such as its region")
	f.StringArrayVar(&g.Members, "members", nil, "when generating: all members of an embedded etcd, as `NAME=HOST,...`")
	f.StringVar(&g.Store, "store", "",
		"when generating: the `URL` of an external DCS: etcd3://HOST,..., consul://HOST or zookeeper://HOST,...")
	f.BoolVar(&g.NoTLS, "no-tls", false,
		"when generating: omit tls.secret, so that the DCS needs no authentication and nothing is encrypted")
	f.StringVar(&g.DataDir, "data-dir", "", "with --generate-sample-config: PostgreSQL's data `DIRECTORY`")
	f.StringVar(&g.dsn, "dsn", "",
		"with --generate-config: the connection `STRING` of a superuser (default: the PG* variables)")
	f.BoolVar(&g.createRoles, "create-roles", false,
		"with --generate-config: create the roles that other members need, instead of printing the SQL")
	f.StringVar(&g.from, "from", "", "with --generate-config: derive the configuration of an additional member from "+
		"this `FILE`")
	f.BoolVar(&g.witness, "witness", false, "with --from: the new member is a witness")
	for _, other := range []string{"validate-config", "print", "shadow", "unfenced", "flight-record"} {
		root.MarkFlagsMutuallyExclusive("generate-sample-config", "generate-config", other)
	}
	root.MarkFlagsMutuallyExclusive("members", "store")
	root.MarkFlagsMutuallyExclusive("site", "witness")
}

// checkOptions refuses the options that would have no effect.
func (g *generateFlags) checkOptions(cmd *cobra.Command) error {
	mode, allowed := "without --generate-config or --generate-sample-config", ""
	switch {
	case g.sample:
		mode, allowed = "with --generate-sample-config", "scope name address site members store no-tls data-dir"
	case g.config && cmd.Flags().Changed("from"):
		mode, allowed = "with --from", "from name address site witness"
		if g.from == "" || g.Name == "" {
			return errors.New("--from needs the file of a member, and --name the name of the new one")
		}
	case g.config:
		mode, allowed = "for a running server", "scope name address site members store no-tls dsn create-roles"
	}
	const all = "scope name address site members store no-tls data-dir dsn create-roles from witness"
	for _, name := range strings.Fields(all) {
		if cmd.Flags().Changed(name) && !slices.Contains(strings.Fields(allowed), name) {
			return fmt.Errorf("--%s cannot be used %s", name, mode)
		}
	}
	return nil
}

// run writes the file to.Path. done is false if none was asked for.
func (g *generateFlags) run(cmd *cobra.Command, to config.Options) (done bool, err error) {
	if err := g.checkOptions(cmd); err != nil || !g.sample && !g.config {
		return err != nil, err
	}
	if before, _, ok := strings.Cut(to.Path, "="); ok && !strings.Contains(before, "/") {
		return true, errors.New("FILE looks like a part of --members or --dsn: separate members by commas, and " +
			"put a connection string in quotes; if it is the name of a file, begin it with ./")
	}
	if err := generate.CheckAbsent(to.Path); err != nil {
		return true, err
	}
	g.Environ = to.Environ
	var file *generate.File
	switch {
	case g.sample:
		file, err = generate.Sample(g.Options)
	case g.from != "":
		further := generate.Further{From: g.from, Name: g.Name, Address: g.Address, Site: g.Site, Witness: g.witness}
		file, err = generate.Derive(further)
	default:
		return true, g.fromServer(cmd, to.Path)
	}
	if err != nil {
		return true, err
	}
	return true, writeGenerated(cmd, file, to.Path)
}

// fromServer creates the roles last, so that their passwords cannot be lost.
func (g *generateFlags) fromServer(cmd *cobra.Command, path string) error {
	server, err := generate.Inspect(cmd.Context(), g.dsn, g.Environ)
	if err != nil {
		return err
	}
	file, missing, err := generate.FromServer(server, g.Options)
	if err != nil {
		return err
	}
	sql, err := generate.RolesSQL(missing)
	if err != nil {
		return err
	}
	if g.createRoles { // without it, the command changes nothing on this host
		setup.BootstrapOnce(file)
	}
	if err := writeGenerated(cmd, file, path); err != nil || len(missing) == 0 {
		return err
	}
	if g.createRoles {
		if err = server.Exec(cmd.Context(), sql); err == nil {
			for _, role := range missing {
				fmt.Fprintf(cmd.ErrOrStderr(), "created the role %s\n", role.Name)
			}
			return nil
		}
		err = fmt.Errorf("create the roles: %w", err)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "note: before you start the agent, run this in the database %s:\n%s",
		server.Database(), sql)
	return err
}

// writeGenerated writes to a new file, or to standard output if path is empty.
func writeGenerated(cmd *cobra.Command, file *generate.File, path string) error {
	text, err := file.YAML()
	if err != nil {
		return err
	}
	if path != "" {
		if err := generate.Create(path, text); err != nil {
			return err
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "wrote %s\n", path)
	} else if _, err := cmd.OutOrStdout().Write(text); err != nil {
		return fmt.Errorf("print the configuration: %w", err)
	} else if out, ok := cmd.OutOrStdout().(*os.File); ok && isReadableByOthers(out) {
		file.Notes = append(file.Notes, "other users can read the output, which contains passwords: chmod 600 it")
	}
	for _, note := range file.Notes {
		fmt.Fprintf(cmd.ErrOrStderr(), "note: %s\n", note)
	}
	return nil
}

func isReadableByOthers(file *os.File) bool {
	info, err := file.Stat()
	return err == nil && info.Mode().IsRegular() && info.Mode()&0o044 != 0
}
