package kubeconfig

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/tanist-ha/tanist/internal/files"
)

// load merges kubeconfigs as kubectl does: the first one wins, and a missing one is skipped.
// client-go's own loader has no limit of size.
func load(paths []string) (*api.Config, error) {
	all := api.NewConfig()
	for _, path := range slices.Backward(paths) {
		one, err := loadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read the kubeconfig %s: %w", path, err)
		}
		maps.Copy(all.Clusters, one.Clusters)
		maps.Copy(all.AuthInfos, one.AuthInfos)
		maps.Copy(all.Contexts, one.Contexts)
		all.CurrentContext = cmp.Or(one.CurrentContext, all.CurrentContext)
	}
	return all, nil
}

func loadFile(path string) (*api.Config, error) {
	data, err := files.ReadFile(path, files.Text)
	if err != nil {
		return nil, err
	}
	cfg, err := clientcmd.Load(data)
	if err != nil {
		return nil, err
	}
	for _, cluster := range cfg.Clusters {
		cluster.LocationOfOrigin = path
	}
	for _, user := range cfg.AuthInfos {
		user.LocationOfOrigin = path
	}
	return cfg, clientcmd.ResolveLocalPaths(cfg)
}

// checkUserFiles checks the sizes of a user's files, which client-go reads without a limit.
func checkUserFiles(user *api.AuthInfo) error {
	if user == nil {
		return nil
	}
	return errors.Join(checkSize(user.TokenFile), checkSize(user.ClientCertificate), checkSize(user.ClientKey))
}

// checkSize refuses a file that is too large. client-go reports one that cannot be read.
func checkSize(path string) error {
	_, err := files.ReadFile(path, files.Text)
	if errors.As(err, new(*fs.PathError)) {
		return nil
	}
	return err
}
