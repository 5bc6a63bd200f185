package setup

import (
	"fmt"
	"os"
	"syscall"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/internal/setup/generate"
)

// BootstrapOnce does for the file of a running server what Init does for a new cluster, if its
// embedded etcd begins with only this member. With initial_cluster_state: new, this host would
// bootstrap a second DCS whenever it started without its disk, whoever had joined it since.
func BootstrapOnce(file *generate.File) {
	if !file.HasDefaultEtcdState() {
		return
	}
	cfg, _, err := file.Load(config.Checks{}) // fails if a file with a secret is not there yet
	if err == nil {
		if len(cfg.EmbedEtcd.InitialCluster) > 1 {
			return
		}
		err = permitAsOwner(cfg)
	}
	if err != nil { // the file still works
		file.Notes = append(file.Notes, fmt.Sprintf("after the first start, set embedetcd.initial_cluster_state "+
			"to existing, or this host may bootstrap a second DCS if it starts without its disk (%v)", err))
		return
	}
	file.SetEtcdExisting()
}

// permitAsOwner refuses to create a directory that the agent could not use.
func permitAsOwner(cfg *config.Config) error {
	info, err := os.Stat(cfg.PostgreSQL.DataDir)
	if err != nil {
		return err
	}
	if st, ok := info.Sys().(*syscall.Stat_t); !ok || int(st.Uid) != os.Geteuid() {
		return fmt.Errorf("only the owner of %s can prepare that now", cfg.PostgreSQL.DataDir)
	}
	return embedetcd.PermitBootstrap(cfg.EmbedEtcd.DataDir)
}
