package yamlfile

import (
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/internal/config/document"
)

// The plain scalars of YAML 1.1, as Patroni's parser PyYAML resolves them (yaml.org/type; PyYAML's
// resolver.py). They differ from YAML 1.2 in ways that matter to existing files: on and off are
// booleans, 010 is 8, and 1:30 is 90.
var (
	yamlBool = regexp.MustCompile(`^(?:yes|Yes|YES|no|No|NO|true|True|TRUE|false|False|FALSE|on|On|ON|off|Off|OFF)$`)
	yamlNull = regexp.MustCompile(`^(?:~|null|Null|NULL|)$`)
	yamlInt  = regexp.MustCompile(
		`^(?:[-+]?0b[0-1_]+|[-+]?0[0-7_]+|[-+]?(?:0|[1-9][0-9_]*)|[-+]?0x[0-9a-fA-F_]+|[-+]?[1-9][0-9_]*(?::[0-5]?[0-9])+)$`,
	)
	yamlFloat = regexp.MustCompile(
		`^(?:[-+]?(?:[0-9][0-9_]*)\.[0-9_]*(?:[eE][-+][0-9]+)?|\.[0-9][0-9_]*(?:[eE][-+][0-9]+)?|[-+]?[0-9][0-9_]*(?::[0-5]?[0-9])+\.[0-9_]*|[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN))$`,
	)
)

// PlainScalar gives an unquoted scalar its value: nil, bool, int64, float64 or string. Dates stay
// text, and so do integers beyond 64 bits.
func PlainScalar(text string) any {
	switch {
	case yamlNull.MatchString(text):
		return nil
	case yamlBool.MatchString(text):
		on, _ := document.BoolOf(text)
		return on
	case yamlInt.MatchString(text):
		if i, ok := yamlInteger(text); ok {
			return i
		}
	case yamlFloat.MatchString(text):
		if f, ok := yamlReal(text); ok {
			return f
		}
	}
	return text
}

func yamlInteger(text string) (int64, bool) {
	s, neg := cutSign(strings.ReplaceAll(text, "_", ""))
	if strings.Contains(s, ":") {
		f, ok := parseSexagesimal(s)
		if !ok || f > math.MaxInt64/64 {
			return 0, false
		}
		if neg {
			f = -f
		}
		return int64(f), true
	}
	base := 10
	switch {
	case strings.HasPrefix(s, "0b"):
		base, s = 2, s[2:]
	case strings.HasPrefix(s, "0x"):
		base, s = 16, s[2:]
	case len(s) > 1 && s[0] == '0':
		base, s = 8, s[1:]
	}
	n, ok := new(big.Int).SetString(s, base)
	if !ok {
		return 0, false
	}
	if neg {
		n.Neg(n)
	}
	return n.Int64(), n.IsInt64()
}

func yamlReal(text string) (float64, bool) {
	s, neg := cutSign(strings.ToLower(strings.ReplaceAll(text, "_", "")))
	var f float64
	switch {
	case s == ".inf":
		f = math.Inf(1)
	case s == ".nan":
		f = math.NaN()
	case strings.Contains(s, ":"):
		var ok bool
		if f, ok = parseSexagesimal(s); !ok {
			return 0, false
		}
	default:
		var err error
		if f, err = strconv.ParseFloat(s, 64); err != nil {
			return 0, false
		}
	}
	if neg {
		f = -f
	}
	return f, true
}

func cutSign(s string) (rest string, negative bool) {
	if rest, ok := strings.CutPrefix(s, "-"); ok {
		return rest, true
	}
	return strings.TrimPrefix(s, "+"), false
}

func parseSexagesimal(s string) (float64, bool) {
	var sum float64
	for part := range strings.SplitSeq(s, ":") {
		f, err := strconv.ParseFloat(part, 64)
		if err != nil {
			return 0, false
		}
		sum = sum*60 + f
	}
	return sum, true
}

// isSexagesimal reports whether a plain scalar is a base-60 number such as 1:30, which users rarely
// intend.
func isSexagesimal(text string) bool {
	return strings.Contains(text, ":") && (yamlInt.MatchString(text) || yamlFloat.MatchString(text))
}
