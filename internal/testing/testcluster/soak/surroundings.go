//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
)

// surrounding is a property of a soak's hosts or settings. It lasts as long as the cluster.
type surrounding struct {
	entry
	choice string         // a cluster has at most one of each non-empty choice
	apply  func(*cluster) // nil if the code that builds the hosts asks for the name
}

const (
	readOnlyTmp     = "read-only-tmp"
	serviceAddress  = "service-address"
	webProxy        = "web-proxy"
	withSites       = "sites"
	twoRepositories = "two-repositories"

	strictMode   = "synchronous-strict"
	embeddedEtcd = "embedded-etcd"
	// storeChoice is the choice of the surroundings that name a store.
	storeChoice = "store"
)

func surroundings() []surrounding {
	of := func(name, about string, apply func(*cluster)) surrounding {
		return surrounding{entry: entry{name, about}, apply: apply}
	}
	all := []surrounding{
		of("cascade", "the third member streams from the second", (*cluster).cascade),
		of("subscriber", "a logical subscriber with a permanent slot", func(c *cluster) {
			c.subscriber = &subscriber{c: c, Subscription: setups.Subscription{Setup: c.Setup}}
		}),
		of(twoRepositories, "pgBackRest archives to a second repository too", func(c *cluster) {
			c.AllowNotice(finding.BackupMissing, "repo2") // as by default, it gets only WAL
		}),
		of("archive-async", "pgBackRest archives asynchronously", func(c *cluster) {
			c.pgBackRestOptions = append(c.pgBackRestOptions, "archive-async=y")
		}),
		of("frequent-archiving", "an archive_timeout of 10 s", func(c *cluster) {
			c.Set("postgresql.parameters.archive_timeout", 10)
		}),
		of("clone-from-backup", "standbys are created from the repository", (*cluster).cloneFromBackup),
		of("small-segments", "WAL segments of 1 MB", (*cluster).useSmallSegments),
		of(webProxy, "the environment names a web proxy that refuses connections", (*cluster).nameWebProxy),
		of(serviceAddress, "a third application uses an address that callbacks move", (*cluster).moveAddress),
		of(withSites, "each member is in a site of its own", nil),
		of(readOnlyTmp, "/tmp is read-only", nil),
		of("strict-umask", "umask 077", wrapped("sh", "-c", `umask 077 && exec "$@"`, "sh")),
		of("locale", "the hosts and the databases have a German locale", (*cluster).installLocale),
		of("time-zone", "the hosts are 5:45 ahead of UTC", wrapped("env", "TZ=Asia/Kathmandu")),
		of("cpu-limit", "each member has a quota of half a CPU", (*cluster).limitCPU),
		of("few-descriptors", "a hard limit of 1024 open files", wrapped("prlimit", "--nofile=1024:1024")),
		of("no-home", "the home directory of postgres does not exist", wrapped("env", "HOME=/nonexistent")),
		of("slow-disk", "writes to the data disks stall for 200 ms each second", (*cluster).slowDownDisks),
		{entry{withShims, "for cells: programs have shims, and no backup is due"}, withShims, (*cluster).useShims},
	}
	for _, t := range setups.ModeTraits() {
		if t.Choice != "" || t.Name == "remove-data" { // the others need a file from BaseConfig
			all = append(all, surrounding{entry{t.Name, t.About}, t.Choice, func(c *cluster) { t.Apply(c.Setup) }})
		}
	}
	return append(all, storeSurroundings()...)
}

const generatedTTL = 10 * time.Second

// newCluster chooses the surroundings. Nothing runs yet.
func (k Soak) newCluster(random *rand.Rand) (*cluster, error) {
	s := &setups.Setup{Machine: k.Machine, Settings: map[string]any{}, Turn: &setups.Turn{}}
	c := &cluster{Setup: s, random: random, born: time.Now(), ttl: generatedTTL, spare: &member{Setup: s}}
	for range soakMembers {
		c.AddMember("", nil)
	}
	c.machines = append(slices.Clone(c.Members), c.spare)
	c.AllowDiagnosis(finding.GuardMayBeLate) // the limits are those of the real machine
	if err := k.chooseVersions(c); err != nil {
		return nil, err
	}
	names := k.Surroundings
	if len(names) == 0 {
		names = k.drawSurroundings(random)
	}
	for _, name := range names {
		found := named(surroundings(), name)
		switch {
		case name == "none" || c.Has(name):
			continue
		case found == nil:
			return nil, fmt.Errorf("%q is no surrounding that this machine has (hint: see -list and PG_BINS)", name)
		case found.apply != nil:
			found.apply(c)
		}
		c.Traits = append(c.Traits, name)
	}
	return c, nil
}

// drawSurroundings takes about one in three. Rounds that were asked for by name get the embedded
// etcd, because several would be skipped without it.
func (k Soak) drawSurroundings(random *rand.Rand) (names []string) {
	all, chosen := surroundings(), map[string]bool{storeChoice: true, withShims: true}
	names = []string{drawStore(random)}
	if len(k.Rounds) > 0 {
		names = []string{embeddedEtcd}
	}
	for _, i := range random.Perm(len(all)) {
		s, odds := all[i], 3
		if s.choice != "" {
			odds = 6 // about half of the clusters then stay asynchronous
		}
		if random.IntN(odds) == 0 && !chosen[s.choice] {
			names, chosen[s.choice] = append(names, s.name), s.choice != ""
		}
	}
	slices.Sort(names)
	return names
}

// chooseVersions draws a PostgreSQL and tools that know it, among those that k.Surroundings allow.
func (k Soak) chooseVersions(c *cluster) error {
	allows := func(prefix, name string) bool {
		return slices.Contains(k.Surroundings, name) ||
			!slices.ContainsFunc(k.Surroundings, func(s string) bool { return strings.HasPrefix(s, prefix) })
	}
	var choices []func()
	for _, dir := range append([]string{""}, k.Tools...) {
		m := k.Machine
		m.PgBackRest = filepath.Join(dir, "pgbackrest")
		version, err := m.PgBackRestVersion()
		if err != nil {
			return err
		}
		m.Postgres = slices.DeleteFunc(slices.Clone(m.Postgres),
			func(p setups.Postgres) bool { return version < setups.OldestPgBackRest[p.Major] })
		for _, p := range m.Postgres {
			names := []string{fmt.Sprint("postgres", p.Major), "pgbackrest-" + version}
			if allows("postgres", names[0]) && allows("pgbackrest-", names[1]) {
				choices = append(choices, func() { c.Machine, c.Postgres, c.tools, c.Traits = m, p, dir, names })
			}
		}
	}
	if len(choices) == 0 {
		return errors.New("no installed PostgreSQL and pgBackRest fit (hint: see PG_BINS and -tools)")
	}
	pick(c.random, choices)()
	return nil
}

func wrapped(command ...string) func(*cluster) {
	return func(c *cluster) { c.wrapper = append(c.wrapper, command...) }
}

func (c *cluster) cascade() {
	c.Members[2].Upstream = c.Members[1]
	c.EachHost(func(m *member) error {
		if m.Upstream != nil {
			m.Set("tags.replicatefrom", m.Upstream.Name)
		}
		return nil
	})
}

func (c *cluster) cloneFromBackup() {
	c.Set("postgresql.create_replica_methods", []string{"pgbackrest", "basebackup"})
	c.Set("postgresql.pgbackrest.command", strings.Join(pgBackRestCommand("--delta", "restore"), " "))
	c.Set("postgresql.pgbackrest.keep_data", true)
	c.Set("postgresql.pgbackrest.no_params", true)
}

func (c *cluster) useSmallSegments() {
	c.EachHost(func(m *member) error {
		m.Add("bootstrap", "initdb", map[string]string{"wal-segsize": "1"})
		return nil
	})
}

func (c *cluster) nameWebProxy() {
	c.onBuilt = append(c.onBuilt, func(context.Context) error {
		url := "http://" + c.Address + ":3128" // a closed port in the cluster's own network
		wrapped("env", "http_proxy="+url, "https_proxy="+url, "HTTP_PROXY="+url, "HTTPS_PROXY="+url)(c)
		return nil
	})
}

func (c *cluster) installLocale() {
	c.onBuilt = append(c.onBuilt, func(ctx context.Context) error {
		dir, err := c.MakeDir("locales")
		if err == nil {
			_, err = c.spare.Output(ctx, "localedef", "-i", "de_DE", "-f", "UTF-8", dir+"/de_DE.UTF-8")
		}
		wrapped("env", "LANG=de_DE.UTF-8")(c)
		return err
	})
}

func (c *cluster) slowDownDisks() {
	c.onBuilt = append(c.onBuilt, func(ctx context.Context) error {
		for _, m := range c.Members {
			c.CleanUp = append(c.CleanUp, inBackground(ctx, func(ctx context.Context) {
				for harness.Sleep(ctx, 800*time.Millisecond) == nil {
					_ = m.Machine.Disk.Stall(200 * time.Millisecond) // it fails while a fault has the disk
				}
			}))
		}
		return nil
	})
}

// limitCPU also sets the ttl that the guarantees demand under a quota.
func (c *cluster) limitCPU() {
	c.ttl = max(c.ttl, 20*time.Second)
	c.Set("ttl", c.ttl.Seconds())
	c.onBuilt = append(c.onBuilt, func(context.Context) (err error) {
		for _, m := range c.Members {
			err = errors.Join(err, m.LimitCPU(50))
		}
		return err
	})
}
