//go:build linux

package setups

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
)

// surrounding is a property of a soak's hosts or settings. It lasts as long as the cluster.
type surrounding struct {
	entry
	choice string             // a cluster has at most one of each non-empty choice
	apply  func(*soakCluster) // nil if the code that builds the hosts asks for the name
}

const (
	readOnlyTmp     = "read-only-tmp"
	serviceAddress  = "service-address"
	webProxy        = "web-proxy"
	withSites       = "sites"
	twoRepositories = "two-repositories"
)

func surroundings() []surrounding {
	of := func(name, about string, apply func(*soakCluster)) surrounding {
		return surrounding{entry: entry{name, about}, apply: apply}
	}
	all := []surrounding{
		of("cascade", "the third member streams from the second", (*soakCluster).cascade),
		of("subscriber", "a logical subscriber with a permanent slot", func(c *soakCluster) {
			c.subscriber = &soakSubscriber{c: c, subscription: subscription{s: c.setup}}
		}),
		of(twoRepositories, "pgBackRest archives to a second repository too", func(c *soakCluster) {
			c.allowNotice(finding.BackupMissing, "repo2") // as by default, it gets only WAL
		}),
		of("archive-async", "pgBackRest archives asynchronously", func(c *soakCluster) {
			c.pgBackRestOptions = append(c.pgBackRestOptions, asynchronous)
		}),
		of("frequent-archiving", "an archive_timeout of 10 s", func(c *soakCluster) {
			c.set("postgresql.parameters.archive_timeout", 10)
		}),
		of("clone-from-backup", "standbys are created from the repository", (*soakCluster).cloneFromBackup),
		of("small-segments", "WAL segments of 1 MB", (*soakCluster).useSmallSegments),
		of(webProxy, "the environment names a web proxy that refuses connections", (*soakCluster).nameWebProxy),
		of(serviceAddress, "a third application uses an address that callbacks move", (*soakCluster).moveAddress),
		of(withSites, "each member is in a site of its own", nil),
		of(readOnlyTmp, "/tmp is read-only", nil),
		of("strict-umask", "umask 077", wrapped("sh", "-c", `umask 077 && exec "$@"`, "sh")),
		of("locale", "the hosts and the databases have a German locale", (*soakCluster).installLocale),
		of("time-zone", "the hosts are 5:45 ahead of UTC", wrapped("env", "TZ=Asia/Kathmandu")),
		of("cpu-limit", "each member has a quota of half a CPU", (*soakCluster).limitCPU),
		of("few-descriptors", "a hard limit of 1024 open files", wrapped("prlimit", "--nofile=1024:1024")),
		of("no-home", "the home directory of postgres does not exist", wrapped("env", "HOME=/nonexistent")),
		of("slow-disk", "writes to the data disks stall for 200 ms each second", (*soakCluster).slowDownDisks),
	}
	for _, t := range modeTraits() {
		if t.choice != "" || t.Name == "remove-data" { // the others need a file from BaseConfig
			all = append(all, surrounding{entry{t.Name, t.About}, t.choice, func(c *soakCluster) { t.apply(c.setup) }})
		}
	}
	return all
}

const generatedTTL = 10 * time.Second

// newCluster chooses the surroundings. Nothing runs yet.
func (k Soak) newCluster(random *rand.Rand) (*soakCluster, error) {
	s := &setup{machine: k.Machine, settings: map[string]any{}, turn: &turn{}}
	c := &soakCluster{setup: s, random: random, born: time.Now(), ttl: generatedTTL, spare: &member{s: s}}
	for range soakMembers {
		c.addMember("", nil)
	}
	c.machines = append(slices.Clone(c.members), c.spare)
	c.allowDiagnosis(finding.GuardMayBeLate) // the limits are those of the real machine
	if err := k.chooseVersions(c); err != nil {
		return nil, err
	}
	names := k.Surroundings
	if len(names) == 0 {
		names = drawSurroundings(random)
	}
	for _, name := range names {
		found := named(surroundings(), name)
		switch {
		case name == "none" || c.has(name):
			continue
		case found == nil:
			return nil, fmt.Errorf("%q is no surrounding that this machine has (hint: see -list and PG_BINS)", name)
		case found.apply != nil:
			found.apply(c)
		}
		c.traits = append(c.traits, name)
	}
	return c, nil
}

// drawSurroundings takes about one in three.
func drawSurroundings(random *rand.Rand) (names []string) {
	all, chosen := surroundings(), map[string]bool{}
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
func (k Soak) chooseVersions(c *soakCluster) error {
	allows := func(prefix, name string) bool {
		return slices.Contains(k.Surroundings, name) ||
			!slices.ContainsFunc(k.Surroundings, func(s string) bool { return strings.HasPrefix(s, prefix) })
	}
	var choices []func()
	for _, dir := range append([]string{""}, k.Tools...) {
		m := k.Machine
		m.PgBackRest = filepath.Join(dir, "pgbackrest")
		version, err := m.pgBackRestVersion()
		if err != nil {
			return err
		}
		m.Postgres = slices.DeleteFunc(slices.Clone(m.Postgres),
			func(p Postgres) bool { return version < oldestPgBackRest[p.Major] })
		for _, p := range m.Postgres {
			names := []string{fmt.Sprint("postgres", p.Major), "pgbackrest-" + version}
			if allows("postgres", names[0]) && allows("pgbackrest-", names[1]) {
				choices = append(choices, func() { c.machine, c.postgres, c.tools, c.traits = m, p, dir, names })
			}
		}
	}
	if len(choices) == 0 {
		return errors.New("no installed PostgreSQL and pgBackRest fit (hint: see PG_BINS and -tools)")
	}
	pick(c.random, choices)()
	return nil
}

func wrapped(command ...string) func(*soakCluster) {
	return func(c *soakCluster) { c.wrapper = append(c.wrapper, command...) }
}

func (c *soakCluster) cascade() {
	c.members[2].upstream = c.members[1]
	c.eachHost(func(m *member) error {
		if m.upstream != nil {
			m.set("tags.replicatefrom", m.upstream.Name)
		}
		return nil
	})
}

func (c *soakCluster) cloneFromBackup() {
	c.set("postgresql.create_replica_methods", []string{"pgbackrest", "basebackup"})
	c.set("postgresql.pgbackrest.command", strings.Join(pgBackRestCommand("--delta", "restore"), " "))
	c.set("postgresql.pgbackrest.keep_data", true)
	c.set("postgresql.pgbackrest.no_params", true)
}

func (c *soakCluster) useSmallSegments() {
	c.eachHost(func(m *member) error {
		m.add("bootstrap", "initdb", map[string]string{"wal-segsize": "1"})
		return nil
	})
}

func (c *soakCluster) nameWebProxy() {
	c.onBuilt = append(c.onBuilt, func(context.Context) error {
		url := "http://" + c.Address + ":3128" // a closed port in the cluster's own network
		wrapped("env", "http_proxy="+url, "https_proxy="+url, "HTTP_PROXY="+url, "HTTPS_PROXY="+url)(c)
		return nil
	})
}

func (c *soakCluster) installLocale() {
	c.onBuilt = append(c.onBuilt, func(ctx context.Context) error {
		dir, err := c.MakeDir("locales")
		if err == nil {
			_, err = c.spare.run(ctx, "localedef", "-i", "de_DE", "-f", "UTF-8", dir+"/de_DE.UTF-8")
		}
		wrapped("env", "LANG=de_DE.UTF-8")(c)
		return err
	})
}

func (c *soakCluster) slowDownDisks() {
	c.onBuilt = append(c.onBuilt, func(ctx context.Context) error {
		for _, m := range c.members {
			c.cleanUp = append(c.cleanUp, inBackground(ctx, func(ctx context.Context) {
				for harness.Sleep(ctx, 800*time.Millisecond) == nil {
					_ = m.Machine.Disk.Stall(200 * time.Millisecond) // it fails while a fault has the disk
				}
			}))
		}
		return nil
	})
}

// limitCPU also sets the ttl that the guarantees demand under a quota.
func (c *soakCluster) limitCPU() {
	c.ttl = 20 * time.Second
	c.set("ttl", c.ttl.Seconds())
	c.onBuilt = append(c.onBuilt, func(context.Context) (err error) {
		for _, m := range c.members {
			err = errors.Join(err, m.LimitCPU(50))
		}
		return err
	})
}
