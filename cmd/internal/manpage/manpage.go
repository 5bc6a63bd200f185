// Package manpage writes a program's manual page from its commands. Cobra's own generator takes
// help texts for Markdown, which they are not, and makes a page for each command.
package manpage

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tanist-ha/tanist/internal/version"
)

// Command returns the hidden command that prints the page. related is the other program.
func Command(related string) *cobra.Command {
	var date string
	cmd := &cobra.Command{
		Use:    "man",
		Short:  "Print the manual page, in the format of man(7)",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := io.WriteString(cmd.OutOrStdout(), render(cmd.Root(), related, date))
			return err
		},
	}
	cmd.Flags().StringVar(&date, "date", "", "the date in the page's footer, as YYYY-MM-DD")
	return cmd
}

func render(root *cobra.Command, related, date string) string {
	var p page
	fmt.Fprintf(&p, ".TH %s 1 %q \"tanist %s\"\n.nh\n.ad l\n", strings.ToUpper(root.Name()), date, version.Release)
	p.line(".SH NAME")
	p.line(root.Name() + ` \- ` + escape(root.Short))
	p.line(".SH SYNOPSIS")
	p.text(root.Use)
	p.line(".SH DESCRIPTION")
	p.description(root)
	p.line(".SH OPTIONS")
	root.InitDefaultHelpFlag()
	root.InitDefaultVersionFlag()
	p.flags(root)
	p.line(".SH COMMANDS")
	p.commands(root)
	p.line(`.SH "SEE ALSO"`)
	p.line(".BR " + related + " (1)")
	p.line(".PP")
	p.text("The manual is in /usr/share/doc/tanist, and at https://github.com/tanist-ha/tanist.")
	return p.String()
}

// page is text in the format of man(7).
type page struct{ strings.Builder }

func (p *page) line(roff string) { p.WriteString(roff + "\n") }

var escape = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`).Replace

// text writes one line, which is never taken for a request.
func (p *page) text(line string) { p.line(`\&` + escape(line)) }

func (p *page) commands(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		if !cmd.IsAvailableCommand() {
			continue
		}
		p.line(".SS")
		p.text(parent.CommandPath() + " " + cmd.Use)
		if cmd.Name() == "completion" { // cobra's own, with pages of advice that a package makes needless
			p.text("Print the completions for bash, zsh, fish or powershell.")
			continue
		}
		p.description(cmd)
		p.flags(cmd)
		p.commands(cmd)
	}
}

func (p *page) description(cmd *cobra.Command) {
	p.text(cmd.Short + ".")
	for paragraph := range strings.SplitSeq(cmd.Long+"\n\n"+cmd.Example, "\n\n") {
		if paragraph = strings.Trim(paragraph, "\n"); paragraph == "" {
			continue
		}
		p.line(".PP")
		for line := range strings.SplitSeq(paragraph, "\n") {
			if strings.HasPrefix(line, " ") { // an example or a list: it keeps a line of its own
				p.line(".br")
			}
			p.text(line)
		}
	}
}

func (p *page) flags(cmd *cobra.Command) {
	cmd.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		names := "--" + f.Name
		if f.Shorthand != "" {
			names = "-" + f.Shorthand + ", " + names
		}
		value, usage := pflag.UnquoteUsage(f)
		switch cmp.Or(f.DefValue, "0") {
		case "0", "0s", "false", "[]":
		default:
			usage += " (default " + f.DefValue + ")"
		}
		p.line(".TP")
		p.line(strings.TrimSpace(`\fB`+escape(names)+`\fR \fI`+escape(value)) + `\fR`)
		for line := range strings.SplitSeq(usage, "\n") {
			p.text(line)
		}
	})
}
