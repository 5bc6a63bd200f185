// Package layering checks that the packages of this module import each other only in the directions
// that the design allows, so that someone who imports ha, dcs or postgres links those and nothing
// else:
//
//  1. The roots ha, ha/nodeapi, ha/synchronous, dcs, postgres, rest/restjson and the few internal
//     packages that they share import the standard library and each other, as roots says.
//  2. An adapter (every other importable package) imports the roots, internal packages and its own
//     sub-packages, but never another adapter. Its parts, in its folder internal, may import each
//     other. The packages agent and agent/patroni, commands, benchmarks, examples, test support
//     (packages named ...test) and tests put adapters together. The package operate imports the
//     REST client, and no other adapter.
//  3. The files of ha that update state and decide import no package that blocks, synchronizes or
//     does I/O, and do not read the clock.
//
// The rules are functions over plain values; the test of this package reads the module and applies
// them.
package layering

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// Module is the path of the module that is checked.
const Module = "github.com/tanist-ha/tanist"

// Package is one folder of Go files that are not tests.
type Package struct {
	Dir     string   // relative to the module's root, with slashes; "" is the root
	Imports []string // import paths
}

// roots lists the packages of rule 1 and what each may import of this module.
var roots = map[string][]string{
	"ha": {
		"dcs", "postgres", "ha/synchronous", "internal/config/document", "internal/version",
		"internal/isotime", "internal/cluster/tags",
		"ha/internal/rules", "ha/internal/state", "ha/internal/settings", "ha/internal/findings", "finding",
		"internal/cluster/keyfindings", "ha/internal/report",
		"internal/log/logqueue", "ha/nodeapi", "internal/cluster/takeover", "internal/wrapper",
		"internal/pg/superseded", "internal/hinted",
	},
	"internal/wrapper":       nil,
	"internal/pg/superseded": nil,
	"ha/nodeapi":             {"dcs", "postgres", "ha/synchronous"},
	"ha/internal/rules": {
		"dcs", "postgres", "ha/synchronous", "ha/internal/state", "ha/internal/settings",
		"internal/config/document", "internal/isotime", "internal/cluster/tags",
		"ha/internal/report", "ha/nodeapi", "internal/cluster/takeover",
	},
	"ha/internal/report": {
		"internal/cluster/takeover",
		"dcs", "postgres", "finding", "ha/nodeapi", "ha/internal/state", "ha/internal/settings",
		"internal/cluster/keyfindings", "internal/hinted",
	},
	"ha/internal/findings":         {"dcs", "finding", "internal/cluster/catalog", "internal/hinted"},
	"internal/cluster/keyfindings": {"dcs", "postgres", "finding", "ha/nodeapi", "internal/cluster/catalog"},
	"ha/internal/state": {
		"dcs", "postgres", "ha/synchronous", "ha/internal/settings", "internal/cluster/tags", "finding",
		"internal/cluster/identity", "ha/nodeapi", "internal/cluster/takeover",
	},
	"internal/cluster/takeover": {
		"dcs", "postgres", "finding", "ha/synchronous", "ha/nodeapi", "internal/cluster/tags",
	},
	"ha/internal/settings": {
		"dcs", "postgres", "ha/synchronous", "ha/nodeapi",
		"internal/config/document", "internal/isotime", "internal/cluster/tags",
	},
	"ha/synchronous":            {"dcs", "postgres"},
	"dcs":                       {"finding", "internal/log/logqueue"},
	"rest/restjson":             {"dcs", "postgres", "finding"},
	"postgres":                  nil,
	"finding":                   {"internal/cluster/catalog", "internal/hinted"},
	"internal/hinted":           nil,
	"internal/cluster/catalog":  nil,
	"internal/config/document":  {"postgres", "ha/nodeapi", "internal/log/redact", "internal/shellwords"},
	"internal/isotime":          nil,
	"internal/cluster/tags":     {"internal/config/document", "ha/nodeapi"},
	"internal/log/logqueue":     nil,
	"internal/log/redact":       nil,
	"internal/cluster/identity": nil,
	"internal/version":          nil,
	"internal/shellwords":       nil,
}

// CheckImports returns a sentence for each import that breaks rule 1 or 2.
func CheckImports(packages []Package) []string {
	var broken []string
	for _, p := range packages {
		for _, imported := range p.Imports {
			if why := whyForbidden(p.Dir, imported); why != "" {
				broken = append(broken, fmt.Sprintf("%s imports %s: %s", p.Dir, imported, why))
			}
		}
	}
	slices.Sort(broken)
	return broken
}

// whyForbidden explains why the package in dir may not import imported. It returns "" if it may.
func whyForbidden(dir, imported string) string {
	target, ours := strings.CutPrefix(imported, Module+"/")
	if allowed, isRoot := roots[dir]; isRoot {
		switch {
		case ours && !slices.Contains(allowed, target):
			return "a root imports only " + strings.Join(append([]string{"the standard library"}, allowed...), ", ")
		case !ours && !isStandardLibrary(imported):
			return "a root imports nothing outside the standard library and this module's roots"
		}
		return ""
	}
	switch {
	case isWithin(checkerPackage, dir) && !isStandardLibrary(imported):
		return "the independent checker imports only the standard library"
	case isKubernetesLibrary(imported) && dir != kubeconfigPackage:
		return "only " + kubeconfigPackage + " imports the libraries of Kubernetes"
	case !ours:
		return ""
	case dir == agentPackage && isWithin("dcs", target) && target != "dcs":
		return "the package agent links no store: its caller passes one"
	case dir == agentPackage && target == "config":
		return "the package agent reads no configuration files: its caller does"
	case dir == operatePackage && target == "rest/restclient":
		return "" // it commands the members
	case target == fileAgentPackage && !isWithin("cmd", dir) && !isWithin("examples", dir) &&
		dir != "agent/clustertest":
		return "only a command links all stores and the reader of files"
	case target == kubeconfigPackage && !isWithin("cmd", dir) && !isWithin("bench", dir):
		return "only a command links client-go"
	case mayCombineAdapters(dir):
		return ""
	case slices.Contains(wiringPackages, target):
		return "only a package that puts adapters together imports another that does"
	}
	_, targetIsRoot := roots[target]
	switch {
	case targetIsRoot, isWithin("internal", target), isWithin(dir, target):
		return ""
	case target == "route" && isWithin("route", dir):
		return "" // the hook for a pool builds on the client
	case isWithin("cmd", target), isWithin("examples", target):
		return "nothing imports a command or an example"
	case strings.Contains(target, "/internal/"):
		return "" // the compiler confines it to the folder above internal
	case isWithin("internal", dir):
		return "internal packages that libraries share import only the roots"
	}
	return "adapters do not import each other; let a command put them together"
}

// mayCombineAdapters reports whether dir is a place where adapters are put together.
func mayCombineAdapters(dir string) bool {
	return dir == agentPackage || dir == fileAgentPackage ||
		isWithin("cmd", dir) || isWithin("bench", dir) || isWithin("campaigns", dir) || isWithin("examples", dir) ||
		strings.HasSuffix(path.Base(dir), "test") || slices.Contains(wiringPackages, dir) ||
		dir == "internal/testing/testcluster" || dir == "internal/testing/testcluster/soak"
}

// agentPackage is the one importable package that puts adapters together. It links no store and no
// reader of files: its caller does.
const agentPackage = "agent"

// checkerPackage verifies logs of acknowledgements. It shares no code, and so no mistake, with the
// product or the judge.
const checkerPackage = "campaigns/faults/check"

// operatePackage has the operations of tanistctl.
const operatePackage = "operate"

// fileAgentPackage runs an agent by a configuration file. It links all stores.
const fileAgentPackage = "agent/patroni"

// kubeconfigPackage links client-go.
const kubeconfigPackage = "config/kubeconfig"

// wiringPackages lists the packages that put adapters together for the commands and for
// agent/patroni.
var wiringPackages = []string{
	"operate/clusterfile",
	"internal/config/wire", "internal/etcd/etcdmember", "internal/etcd/etcdprocess", kubeconfigPackage,
	"internal/setup", "internal/setup/generate", "internal/setup/join", "internal/proxy/pgbouncer",
}

func isKubernetesLibrary(imported string) bool {
	return isWithin("k8s.io", imported) || isWithin("sigs.k8s.io", imported)
}

// isWithin reports whether dir is parent or lies below it.
func isWithin(parent, dir string) bool { return dir == parent || strings.HasPrefix(dir, parent+"/") }

// isStandardLibrary reports whether an import path belongs to the standard library: its first
// element has no dot.
func isStandardLibrary(imported string) bool {
	first, _, _ := strings.Cut(imported, "/")
	return !strings.Contains(first, ".")
}
