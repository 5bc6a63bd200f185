package generate

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/pg/sizing"
)

// Source is a member's configuration, read once.
type Source struct {
	Config *config.Config
	file   *File
}

// ReadSource reads the configuration of a running member, with its variables.
func ReadSource(from config.Options) (*Source, error) {
	text, err := config.Merged(from)
	if err != nil {
		return nil, err
	}
	cfg, f, err := readSource(inline(text), from.Path)
	return &Source{cfg, f}, err
}

func inline(text []byte) config.Options {
	return config.Options{Environ: []string{"PATRONI_CONFIGURATION=" + string(text)}}
}

// Joining returns the file of a host that joins the etcd members peers. It uses s up.
func (s *Source) Joining(o Further, peers []config.EtcdMember) (*File, error) {
	o.From = s.Config.Name
	s.Config.EmbedEtcd.InitialCluster = peers // the file's own list is never brought up to date
	s.file.remove("embedetcd.hosts")
	f, err := s.file.derive(s.Config, o)
	if err != nil {
		return nil, err
	}
	f.Notes = slices.DeleteFunc(f.Notes, func(note string) bool { return strings.HasSuffix(note, joinsRunningEtcd) })
	return f, nil
}

// Founding returns the file of a cluster's first member, whose etcd bootstraps only with the
// permission of embedetcd.PermitBootstrap.
func Founding(o Options) (*File, error) {
	f, self, err := sample(o)
	if err != nil || f.get("embedetcd") == nil { // the caller refuses another DCS
		return f, err
	}
	if err := CheckNames(self.name, f.text("site")); err != nil {
		return nil, err
	}
	peer, _, _ := strings.Cut(f.text("embedetcd.peer_advertise"), ",")
	if peer == "" {
		peer, _, _ = strings.Cut(f.text("embedetcd.peer_listen"), ",")
	}
	f.remove("embedetcd.initial_cluster")
	f.setIn("embedetcd.initial_cluster", self.name, peer)
	f.SetEtcdExisting()
	f.Notes = slices.DeleteFunc(f.Notes, func(note string) bool { return note == singleEtcdNote })
	return f, f.check(config.LoadAgent)
}

var (
	plainName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,62}$`)
	plainSite = regexp.MustCompile(`^[\pL\pN][\pL\pN_. -]{0,62}$`)
)

// CheckNames accepts only a name and a site that work everywhere. The site may be empty. An agent
// is more lenient, because existing clusters have other names.
func CheckNames(name, site string) error {
	const rule = "use up to 63 letters, digits, dots, - and _"
	if !plainName.MatchString(name) {
		return fmt.Errorf("%q is not a valid name for a member (hint: give --name, and %s)", name, rule)
	}
	if site != "" && !plainSite.MatchString(site) {
		return fmt.Errorf("%q is not a valid name for a site (hint: %s)", site, rule)
	}
	return nil
}

// Parse reads the result of [File.YAML].
func Parse(text []byte) (*File, error) { return readFile(inline(text)) }

// Load checks the file as its agent or witness would.
func (f *File) Load(checks config.Checks) (*config.Config, []config.Warning, error) {
	text, err := f.YAML()
	if err != nil {
		return nil, nil, err
	}
	load := config.LoadAgent
	if f.text("witness") == "true" {
		load = config.LoadWitness
	}
	cfg, warnings, err := load(inline(text), checks)
	renameSource(err, "")
	return cfg, warnings, err
}

// SetHeading sets the text of the comment at the top of the file.
func (f *File) SetHeading(text string) { f.heading = text }

// SetDataDir moves the member's data, with etcd's beside PostgreSQL's. dir must be absolute.
func (f *File) SetDataDir(dir string) {
	dir = filepath.Clean(dir)
	f.set("embedetcd.data_dir", dir+".etcd")
	if f.get("postgresql") != nil {
		f.set("postgresql.data_dir", dir)
	}
}

// SetSocketDir names the directory of PostgreSQL's Unix socket. A witness has none.
func (f *File) SetSocketDir(dir string) {
	if f.get("postgresql") != nil {
		f.set("postgresql.parameters.unix_socket_directories", dir)
	}
}

// HasDefaultEtcdState reports whether the file has an embedded etcd without initial_cluster_state.
func (f *File) HasDefaultEtcdState() bool {
	return f.hasAny("embedetcd") && !f.hasAny("embedetcd.initial_cluster_state")
}

// SetEtcdExisting keeps the embedded etcd from bootstrapping without a permission.
func (f *File) SetEtcdExisting() { f.set("embedetcd.initial_cluster_state", "existing") }

// SetBinDir names the directory of PostgreSQL's binaries.
func (f *File) SetBinDir(dir string) { f.set("postgresql.bin_dir", dir) }

// LocalParameter returns the member's own value of a parameter, or "".
func (f *File) LocalParameter(name string) string { return f.text("postgresql.parameters." + name) }

// AddClusterParameters sets those that the file lacks, and returns them. They go into the dynamic
// configuration, because tanistctl edit-config could not override a member's own.
func (f *File) AddClusterParameters(all sizing.Parameters) sizing.Parameters {
	added := sizing.Parameters{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if key := shared + "parameters." + name; !f.has(key) && f.LocalParameter(name) == "" {
			f.set(key, all[name])
			added[name] = all[name]
		}
	}
	return added
}
