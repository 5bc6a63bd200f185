package document

import (
	"slices"
	"strconv"
	"strings"
)

// HoldsParameters reports whether the section at path maps parameters of PostgreSQL to their
// values. Their names may have dots, and their case does not matter.
func HoldsParameters(path []string) bool {
	if len(path) != 2 || path[0] != "postgresql" {
		return false
	}
	role, ofRole := strings.CutPrefix(path[1], "parameters_")
	return path[1] == "parameters" || path[1] == "recovery_conf" || ofRole && slices.Contains(Roles, role)
}

// IsCommand reports whether PostgreSQL runs the value of a parameter in a shell.
func IsCommand(name string) bool {
	return IsGUC(name) && strings.HasSuffix(strings.ToLower(name), "_command")
}

// BoolParameter is a boolean as the value of a parameter in postgresql.conf. As commands, true and
// false are the programs of these names.
func BoolParameter(name string, b bool) string {
	if IsCommand(name) {
		return strconv.FormatBool(b)
	}
	return OnOff(b)
}
