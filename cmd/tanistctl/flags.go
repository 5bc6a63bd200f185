package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tanist-ha/tanist/internal/restore"
)

// checkedValue is the value of a flag whose text is checked and normalized before pflag parses it.
type checkedValue struct {
	pflag.Value
	check func(text string) (string, error)
}

func (v checkedValue) Set(text string) error {
	text, err := v.check(text)
	if err != nil {
		return err
	}
	return v.Value.Set(text)
}

// narrowingFlags restrict what a command acts on. An empty value, as from an unset shell variable,
// would lift the restriction. Options such as --candidate and --scheduled are missing on purpose:
// scripts for patronictl leave them empty to get the default without a prompt.
var narrowingFlags = []string{"site", "member", "keeper", "backup", "system-identifier"}

// checkFlagValues makes cmd and its subcommands reject values that pflag would misread.
func checkFlagValues(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		switch kind := f.Value.Type(); {
		case f.Name == "new-version":
			f.Value = checkedValue{f.Value, majorVersion}
		case f.Name == "timeline":
			f.Value = checkedValue{f.Value, timelineNumber}
		case kind == "int" || kind == "uint32":
			f.Value = checkedValue{f.Value, wholeNumber}
		case kind == "float64" || slices.Contains(narrowingFlags, f.Name):
			f.Value = checkedValue{f.Value, notEmpty}
		}
	})
	for _, sub := range cmd.Commands() {
		checkFlagValues(sub)
	}
}

func notEmpty(text string) (string, error) {
	if strings.TrimSpace(text) == "" {
		return "", errors.New("it is empty; give a value, or omit the option")
	}
	return text, nil
}

// wholeNumber removes leading zeros, which pflag takes for the prefix of an octal number.
func wholeNumber(text string) (string, error) {
	text = strings.TrimSpace(text)
	digits, base := text, 10
	if hex, ok := strings.CutPrefix(text, "0x"); ok {
		digits, base = hex, 16
	}
	n, err := strconv.ParseInt(digits, base, 64)
	if errors.Is(err, strconv.ErrSyntax) {
		return "", errors.New("it must be a whole number")
	}
	return strconv.FormatInt(n, 10), nil
}

var leadingMajor = regexp.MustCompile(`^\D*0*([1-9]\d)(\D|$)`)

func majorVersion(text string) (string, error) {
	if n, err := wholeNumber(text); err == nil {
		return n, nil
	}
	example := "17"
	if found := leadingMajor.FindStringSubmatch(text); found != nil {
		example = found[1]
	}
	return "", fmt.Errorf("give only the number of the major version, such as %s", example)
}

func timelineNumber(text string) (string, error) {
	t, err := restore.ParseTimeline(text)
	return strconv.FormatUint(uint64(t), 10), err
}
