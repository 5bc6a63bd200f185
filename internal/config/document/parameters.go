package document

import (
	"maps"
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

// ParameterText formats the value of a parameter for postgresql.conf. In a command, true and false
// are the programs with these names.
func ParameterText(name string, v any) string {
	b, isBool := v.(bool)
	switch {
	case !isBool:
		return Text(v)
	case IsCommand(name):
		return strconv.FormatBool(b)
	}
	return OnOff(b)
}

// ClusterParameters returns the parameters that the dynamic configuration sets in the given
// sections below postgresql, by their names in lower case. Later sections take precedence.
func ClusterParameters(raw []byte, sections ...string) map[string]string {
	given := map[string]string{}
	for _, section := range sections {
		maps.Copy(given, parameterTexts(parametersOf(raw, section)))
	}
	return given
}

func parametersOf(raw []byte, section string) map[string]any {
	doc, _ := DecodeObject(raw) // an invalid document has no parameters
	postgresql, _ := doc["postgresql"].(map[string]any)
	parameters, _ := postgresql[section].(map[string]any)
	return parameters
}

// parameterTexts formats the parameters that are not null, by their names in lower case.
func parameterTexts(parameters map[string]any) map[string]string {
	texts := map[string]string{}
	for _, name := range SortedKeys(parameters) {
		if v := parameters[name]; v != nil {
			texts[strings.ToLower(name)] = ParameterText(name, v)
		}
	}
	return texts
}
