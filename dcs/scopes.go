package dcs

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
)

// A scope may have slashes, so the folder of cluster 15 may hold that of cluster 15/main. Stores
// read and watch by prefix; this file tells the keys of the two apart.

// isClusterKey reports whether name, below a cluster's folder, is one of its keys.
func isClusterKey(name string) bool {
	switch name {
	case keyInitialize, keyLeader, keyConfig, keyStatus, keyLegacyOptime, keyFailover, keyHistory, keySync,
		keyFailsafe, keyNews, keyEvents, keyTanist, keyUpgrade:
		return true
	}
	folder, _ := path.Split(name)
	return folder == keyMembers || folder == keyLeft
}

// isInForeignSubfolder reports whether name, below a cluster's folder, is in a subfolder that is
// not the cluster's.
func isInForeignSubfolder(name string) bool {
	return strings.Contains(name, "/") && !isClusterKey(name)
}

// scopeOf returns the cluster that a key below a namespace belongs to, or "" if there is none.
func scopeOf(key string) string {
	for i := range len(key) {
		if key[i] == '/' && isClusterKey(key[i+1:]) {
			return key[:i]
		}
	}
	return ""
}

// isInAnyScope reports whether key is in the folder of one of the scopes.
func isInAnyScope(scopes []string, key string) bool {
	return slices.ContainsFunc(scopes, func(scope string) bool { return strings.HasPrefix(key, scope+"/") })
}

// CheckScope returns an error if the keys of a cluster with this name could be taken for those of
// another cluster.
func CheckScope(scope string) error {
	parts := strings.FieldsFunc(scope, func(r rune) bool { return r == '/' })
	if len(parts) == 0 {
		return fmt.Errorf("%q has no name in it", scope)
	}
	for i, part := range parts {
		switch {
		case part == "." || part == "..":
			return fmt.Errorf("%q has the part %q, which stores read as a path", scope, part)
		case i > 0 && (isClusterKey(part) || isClusterKey(part+"/") || part == path.Dir(keyLegacyOptime)):
			return fmt.Errorf("%q is the place of a key of the cluster %s", scope, path.Join(parts[:i]...))
		}
	}
	return nil
}

// Scopes names the clusters that b holds below namespace ("": DefaultNamespace), in order. It reads
// all of their keys. Below RootNamespace it leaves out scopes with a slash, which cannot be told
// from the clusters of other namespaces.
func Scopes(ctx context.Context, b Backend, namespace string) ([]string, error) {
	folder := Prefix(namespace, "")
	all, err := b.Read(ctx, folder)
	if err != nil {
		return nil, fmt.Errorf("list the clusters below %s: %w", folder, err)
	}
	names := scopesIn(folder, all)
	if folder == RootNamespace { // the root also holds everything else in the store
		return slices.DeleteFunc(names, func(name string) bool { return strings.Contains(name, "/") }), nil
	}
	for _, e := range all.Entries { // a cluster that has not been bootstrapped may have only other keys
		if key := strings.TrimPrefix(e.Key, folder); strings.Contains(key, "/") && !isInAnyScope(names, key) {
			names = append(names, path.Dir(key))
		}
	}
	slices.Sort(names)
	return names, nil
}

// scopesIn names the clusters that have keys below folder, in order.
func scopesIn(folder string, all Snapshot) []string {
	var names []string
	for _, e := range all.Entries {
		if scope := scopeOf(strings.TrimPrefix(e.Key, folder)); scope != "" {
			names = append(names, scope)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// deleteBatchSize is how many keys are removed in one transaction; stores take at least twice as
// many.
const deleteBatchSize = 32

// Remove deletes all keys of the cluster, also those of other tools. Clusters whose scope continues
// this one after a slash are not touched. After an error some of the keys may be gone.
func (c *Client) Remove(ctx context.Context) error {
	if r, ok := c.backend.(Remover); ok {
		return c.wrapError("delete", "", r.RemoveCluster(ctx, c.prefix), "")
	}
	all, err := c.backend.Read(ctx, c.prefix)
	if err != nil {
		return c.wrapError("read", "", err, "")
	}
	others := scopesIn(c.prefix, all)
	var deletions []Write
	for _, e := range all.Entries {
		if name := strings.TrimPrefix(e.Key, c.prefix); isClusterKey(name) || !isInAnyScope(others, name) {
			deletions = append(deletions, Write{Key: e.Key, Delete: true})
		}
	}
	for some := range slices.Chunk(deletions, deleteBatchSize) {
		if _, err := c.backend.Apply(ctx, Txn{Do: some}); err != nil {
			return c.wrapError("delete", "", err, "")
		}
	}
	return nil
}
