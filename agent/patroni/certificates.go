package patroni

// certificateFiles names the certificates for the store and for the other members, by their use.
func (a *Agent) certificateFiles() map[string]string {
	cfg := a.live.current()
	files := map[string]string{}
	add := func(use, cert, authority string) { files[use], files[use+"-ca"] = cert, authority }
	if cfg.RestAPI.CertFile != "" {
		add("ctl", cfg.Ctl.CertFile, cfg.Ctl.CACert)
	}
	if e := cfg.EmbedEtcd; e != nil {
		add("embedetcd", e.Cert, e.CACert)
	}
	switch {
	case cfg.Etcd3 != nil:
		add("store", cfg.Etcd3.Cert, cfg.Etcd3.CACert)
	case cfg.Consul != nil:
		add("store", cfg.Consul.Cert, cfg.Consul.CACert)
	case cfg.ZooKeeper != nil:
		add("store", cfg.ZooKeeper.Cert, cfg.ZooKeeper.CACert)
	}
	return files
}
