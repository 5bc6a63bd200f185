package config

import (
	"crypto/rand"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/config/secretfile"
)

// secretKeys are the keys KEY that KEY_file can replace. A star stands for any name.
var secretKeys = []string{
	"tls.secret", "tls.previous_secret",
	"restapi.authentication.password", "restapi.monitor.password", "restapi.keyfile_password",
	"ctl.authentication.password", "ctl.keyfile_password",
	"postgresql.authentication.*.password", "postgresql.authentication.*.sslpassword",
	"bootstrap.users.*.password",
	"etcd3.password", "etcd.password", "consul.token",
	"zookeeper.key_password", "zookeeper.auth_data.*", "exhibitor.key_password", "exhibitor.auth_data.*",
}

// isSecretKey reports whether path is one of secretKeys.
func isSecretKey(path []string) bool {
	matches := func(pattern, part string) bool { return pattern == "*" || pattern == part }
	return slices.ContainsFunc(secretKeys, func(key string) bool {
		return slices.EqualFunc(keyPath(key), path, matches)
	})
}

// secretDepth is the length of the longest path in secretKeys.
const secretDepth = 4

// eachSecret calls visit for each secret that values has, in either form. key is without the
// suffix, and section is the mapping at path.
func eachSecret(values map[string]any, path []string, visit func(section map[string]any, path []string, key string)) {
	for _, name := range document.SortedKeys(values) {
		key := strings.TrimSuffix(name, secretfile.Suffix)
		sub, isSection := values[name].(map[string]any)
		switch {
		case values[name] == nil:
		case isSecretKey(below(path, key)):
			visit(values, path, key)
		case isSection && len(path) < secretDepth-1:
			eachSecret(sub, below(path, name), visit)
		}
	}
}

func below(path []string, key string) []string { return append(slices.Clone(path), key) }

// overrideSecrets removes from the merged values each secret that a later source sets, so that
// one form overrides the other too.
func overrideSecrets(later, merged map[string]any) {
	eachSecret(later, nil, func(_ map[string]any, path []string, key string) {
		section := merged
		for _, name := range path {
			section, _ = section[name].(map[string]any)
		}
		delete(section, key)
		delete(section, key+secretfile.Suffix)
	})
}

// readSecretFiles replaces each KEY_file by KEY with the content of that file, so that the readers
// of the sections know only one form.
func readSecretFiles(r *document.Reader, isWitness bool) {
	eachSecret(r.Tree.Values, nil, func(section map[string]any, path []string, key string) {
		fileKey := key + secretfile.Suffix
		if section[fileKey] == nil {
			warnOfPath(r, below(path, key), section[key])
			return
		}
		at := below(path, fileKey)
		name, _ := section[fileKey].(string)
		value, err := secretfile.Read(name)
		switch {
		case section[key] != nil:
			r.Fail(below(path, key), "is set together with "+fileKey, "remove one of the two")
		case err != nil && (!isWitness || path[0] == "tls"): // a witness may share the file of an agent
			r.Fail(at, err.Error(), secretfile.Hint)
		case secretfile.Hidden(value) != "":
			r.Warn(at, "the file has "+secretfile.Hidden(value)+", which becomes part of the value",
				secretfile.HiddenHint)
		}
		if err != nil {
			// An empty value would turn the protection off for a caller that goes on regardless.
			value = rand.Text()
		}
		where := r.Tree.Where(at)
		place := r.Tree.Places[document.JoinPath(at)]
		r.Tree.Places[document.JoinPath(below(path, key))] = document.Place{
			Source: where.Source, Line: where.Line, Key: where.Key, Seq: place.Seq,
		}
		section[key] = value
		delete(section, fileKey)
	})
}

// warnOfPath warns about a password that looks like an absolute path. readTLS judges the secrets.
func warnOfPath(r *document.Reader, at []string, value any) {
	if text, _ := value.(string); at[0] != "tls" && strings.HasPrefix(text, "/") && secretfile.IsPath(text) {
		r.Warn(at, "looks like the path of a file, but is used as the password itself",
			"to read the file, add "+secretfile.Suffix+" to the key")
	}
}

// withFileVars adds the variable NAME_FILE for each one that holds a secret.
func withFileVars(vars []envVar) []envVar {
	for _, v := range vars {
		if last := len(v.path) - 1; isSecretKey(v.path) {
			vars = append(vars, envVar{v.name + "_FILE", below(v.path[:last], v.path[last]+secretfile.Suffix), asText})
		}
	}
	return vars
}
