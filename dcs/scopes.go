package dcs

import (
	"context"
	"fmt"
	"maps"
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
		keyFailsafe, keyNews, keyEvents, keyTanist, keyUpgrade, keyVerified, keyBackups,
		keyRestore, keyRestoreRequest, keyUpgradeRequest, keyRenewal, keyRoster:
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

// ScopeOf returns the cluster of namespace ("": DefaultNamespace) that key belongs to. It returns
// "" if key is elsewhere, or is none of the keys that tanist or Patroni write.
func ScopeOf(namespace, key string) string {
	folder := Prefix(namespace, "")
	name, ok := strings.CutPrefix(key, folder)
	if scope := scopeOf(name); ok && (folder != RootNamespace || !strings.Contains(scope, "/")) {
		return scope
	}
	return ""
}

// scopeSet is a set of clusters below one folder.
type scopeSet map[string]bool

// holds reports whether key is in the folder of one of the scopes.
func (s scopeSet) holds(key string) bool {
	for i := range len(key) {
		if key[i] == '/' && s[key[:i]] {
			return true
		}
	}
	return false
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
// no values if b is a KeyLister. Below RootNamespace it leaves out scopes with a slash, which
// cannot be told from the clusters of other namespaces.
func Scopes(ctx context.Context, b Backend, namespace string) ([]string, error) {
	folder := Prefix(namespace, "")
	keys, err := listKeys(ctx, b, folder)
	if err != nil {
		return nil, fmt.Errorf("list the clusters below %s: %w", folder, err)
	}
	scopes := scopesIn(folder, keys)
	if folder == RootNamespace { // the root also holds everything else in the store
		maps.DeleteFunc(scopes, func(name string, _ bool) bool { return strings.Contains(name, "/") })
		return slices.Sorted(maps.Keys(scopes)), nil
	}
	for _, key := range keys { // a cluster that has not been bootstrapped may have only other keys
		if key = strings.TrimPrefix(key, folder); strings.Contains(key, "/") && !scopes.holds(key) {
			scopes[path.Dir(key)] = true
		}
	}
	return slices.Sorted(maps.Keys(scopes)), nil
}

func listKeys(ctx context.Context, b Backend, prefix string) ([]string, error) {
	if l, ok := b.(KeyLister); ok {
		return l.Keys(ctx, prefix)
	}
	snap, err := b.Read(ctx, prefix)
	keys := make([]string, len(snap.Entries))
	for i, e := range snap.Entries {
		keys[i] = e.Key
	}
	return keys, err
}

// scopesIn returns the clusters that keys below folder belong to.
func scopesIn(folder string, keys []string) scopeSet {
	scopes := scopeSet{}
	for _, key := range keys {
		if scope := scopeOf(strings.TrimPrefix(key, folder)); scope != "" {
			scopes[scope] = true
		}
	}
	return scopes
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
	keys, err := listKeys(ctx, c.backend, c.prefix)
	if err != nil {
		return c.wrapError("read", "", err, "")
	}
	others := scopesIn(c.prefix, keys)
	var deletions []Write
	for _, key := range keys {
		if name := strings.TrimPrefix(key, c.prefix); isClusterKey(name) || !others.holds(name) {
			deletions = append(deletions, Write{Key: key, Delete: true})
		}
	}
	for some := range slices.Chunk(deletions, deleteBatchSize) {
		if _, err := c.backend.Apply(ctx, Txn{Do: some}); err != nil {
			return c.wrapError("delete", "", err, "")
		}
	}
	return nil
}
