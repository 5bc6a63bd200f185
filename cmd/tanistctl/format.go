package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/cmd/internal/table"
)

// format is how a table is printed. It is a pflag.Value.
type format string

var formats = []string{table.Pretty, table.TSV, table.JSON, table.YAML, table.YML}

func (f *format) String() string { return string(*f) }

// Type implements pflag.Value.
func (f *format) Type() string { return "format" }

// Set implements pflag.Value.
func (f *format) Set(text string) error { return setOneOf((*string)(f), text, formats) }

// addFlag registers f as an option of cmd. short is its letter, or empty.
func (f *format) addFlag(cmd *cobra.Command, short string) {
	cmd.Flags().VarP(f, "format", short, strings.Join(formats, ", "))
	// the flag exists
	_ = cmd.RegisterFlagCompletionFunc("format", cobra.FixedCompletions(formats, cobra.ShellCompDirectiveNoFileComp))
}

// setOneOf sets an option that takes one of a few words.
func setOneOf(option *string, text string, words []string) error {
	if !slices.Contains(words, text) {
		return fmt.Errorf("%q is not one of %s", text, strings.Join(words, ", "))
	}
	*option = text
	return nil
}
