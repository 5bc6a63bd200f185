package setup

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/secretfile"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/pg/binaries"
	"github.com/tanist-ha/tanist/internal/setup/generate"
	"github.com/tanist-ha/tanist/internal/setup/join"
	"github.com/tanist-ha/tanist/internal/setup/jointoken"
	"github.com/tanist-ha/tanist/internal/tls/authority"
	"github.com/tanist-ha/tanist/internal/tls/tlsfile"
	"github.com/tanist-ha/tanist/internal/version"
	"github.com/tanist-ha/tanist/operate"
)

// JoinOptions are the options that only tanist join has.
type JoinOptions struct {
	Member            string // HOST, HOST:PORT or URL of any member but a witness
	Witness           bool
	CertFile, KeyFile string // for a member with verify_client
	// ReadToken is called only if a token is needed.
	ReadToken func(context.Context) (string, error)
}

type joiner struct {
	host
	JoinOptions
	client join.Client
}

// Join adds this host to the cluster of a member.
func Join(ctx context.Context, o Options, with JoinOptions) error {
	j := &joiner{host: host{Options: o, command: "join", service: systemctl}, JoinOptions: with}
	at, err := parseMember(j.Member)
	if err != nil {
		return refuse("give a member's HOST, or the HOST:PORT or URL of its REST API", "ADDRESS: %w", err)
	}
	j.Member, j.client.Member = at.String(), at.String() // a URL may have a password
	if j.CertFile != "" {
		pair, err := tlsfile.Pair{CertFile: j.CertFile, KeyFile: j.KeyFile}.Load()
		if err != nil {
			return fmt.Errorf("--cert: %w", err)
		}
		j.client.Certificate = []tls.Certificate{pair}
	}
	_, err = j.run(ctx, j.configure, j.resume)
	if err == nil && !j.Witness {
		j.printf("note: add this host to clients' host lists and HAProxy's configuration, or a failover to it cuts " +
			"them off (hint: tanistctl dsn --all and tanistctl haproxy print new ones)")
	}
	return err
}

// parseMember also accepts a member's api_url. The connection uses TLS whatever the scheme.
func parseMember(text string) (config.HostPort, error) {
	if strings.Contains(text, "://") {
		u, err := url.Parse(strings.TrimSpace(text))
		if err != nil || u.Scheme != "https" && u.Scheme != "http" {
			return config.HostPort{}, errors.New("it is not a valid https:// URL")
		}
		text = u.Host
	}
	return config.ParseHostPort(text, wire.DefaultRESTPort)
}

// configure exchanges the token for the file.
func (j *joiner) configure(ctx context.Context) error {
	text, err := j.ReadToken(ctx)
	if err != nil {
		return err
	}
	token, err := jointoken.Parse(text)
	if err != nil {
		return hinted.Wrap(err, "copy the whole line that tanist init or tanistctl token create has printed")
	}
	request, err := j.newRequest(ctx, token)
	if err != nil {
		return err
	}
	answer, err := j.client.Send(ctx, token, request)
	if err != nil {
		return err
	}
	if err := j.accept(ctx, token, answer); err != nil {
		if namesSecretFile(answer.Config) {
			j.printf("note: the cluster keeps secrets in separate files, which a token does not bring: %s", copyHint)
		}
		j.printf("This host has not joined. Until the token expires, you can repeat the command with it.")
		return err
	}
	request.Done = true
	if _, err := j.client.Send(ctx, token, request); err != nil {
		j.printf("note: token %s stays listed as claimed, but no other host can use it: %v", token.ID(), err)
	}
	return j.forgetAttempt()
}

// namesSecretFile tells keys such as password_file from parameters such as ssl_cert_file.
func namesSecretFile(yaml string) bool {
	for line := range strings.Lines(yaml) {
		if key, _, _ := strings.Cut(line, ": "); secretfile.IsKey(key) {
			return true
		}
	}
	return false
}

func (j *joiner) newRequest(ctx context.Context, token jointoken.Token) (r join.Request, err error) {
	r = join.Request{Release: version.Release, Name: j.Name, Site: j.Site, Witness: j.Witness}
	if r.Hostname, err = os.Hostname(); err != nil && j.Name == "" {
		return r, fmt.Errorf("read the name of this host: %w; give --name", err)
	}
	routed, err := j.client.Greet(ctx, token.Pin())
	if err != nil {
		return r, err
	}
	r.Address = cmp.Or(j.Address, routed)
	r.Attempt, err = j.attempt()
	return r, err
}

func (j *joiner) attemptFile() string {
	return filepath.Join(filepath.Dir(j.File), "."+filepath.Base(j.File)+".attempt")
}

// attempt returns the ID by which the member recognizes this host, if it has to ask again.
func (j *joiner) attempt() (string, error) {
	saved, err := os.ReadFile(j.attemptFile())
	if errors.Is(err, fs.ErrNotExist) {
		saved = []byte(rand.Text())
		err = ownAccount.writeFile(j.attemptFile(), saved)
	}
	if err != nil {
		return "", fmt.Errorf("keep the ID of this attempt: %w", err)
	}
	return string(saved), nil
}

func (j *joiner) forgetAttempt() error {
	if err := os.Remove(j.attemptFile()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete the ID of this attempt: %w", err)
	}
	return nil
}

// accept fits the member's answer to this host, and installs it.
func (j *joiner) accept(ctx context.Context, token jointoken.Token, answer join.Answer) error {
	file, err := generate.Parse([]byte(answer.Config))
	if err != nil {
		return fmt.Errorf("read the configuration from %s: %w", j.Member, err)
	}
	file.Notes = answer.Notes
	if err := j.findOwner(ctx, j.Witness); err != nil {
		return err
	}
	if !j.Witness {
		if err := j.checkMemory(ctx, file, answer.SharedBuffers); err != nil {
			return err
		}
		if err := j.owner.do(func() error { return chooseBinaries(file, answer.Major) }); err != nil {
			return err
		}
	}
	checkSecret := func(cfg *config.Config) error {
		// tls.secret_file may name a file that this host has kept from another cluster.
		if pin, err := pinOf(cfg); err != nil || pin != token.Pin() {
			return cmp.Or(err, refuse(copyHint, "the secret in tls.secret_file on this host is not the cluster's"))
		}
		return nil
	}
	return j.install(ctx, file, checkSecret, func(cfg *config.Config) error {
		return j.removeReplaced(ctx, cfg, answer.Remove)
	})
}

const copyHint = "copy the files that the member's configuration names to this host, for the user postgres"

func pinOf(cfg *config.Config) (authority.Pin, error) {
	ca, err := wire.Authority(cfg)
	if err != nil {
		return authority.Pin{}, err
	}
	return ca.Pin()
}

// chooseBinaries finds the cluster's major version on this host, whose distribution may differ.
func chooseBinaries(file *generate.File, major int) error {
	cfg, _, err := file.Load(config.Checks{})
	if err != nil {
		return err
	}
	server := cmp.Or(cfg.PostgreSQL.BinName["postgres"], "postgres")
	dir, err := binaries.Find(cfg.PostgreSQL.BinDir, server, major)
	if err != nil && slices.ContainsFunc(binaries.Distributions, func(pattern string) bool {
		return strings.Replace(pattern, "%", strconv.Itoa(major), 1) == cfg.PostgreSQL.BinDir
	}) {
		dir, err = binaries.Find("", server, major)
	}
	if err != nil {
		return refuse("install that major version on this host", "the cluster runs PostgreSQL %d: %w", major, err)
	}
	file.SetBinDir(dir)
	return nil
}

// removalPatience outlasts wal_sender_timeout, for which a lost standby still seems to stream.
const removalPatience = 2 * time.Minute

// removeReplaced removes the lost member of that name, unless name is empty.
func (j *joiner) removeReplaced(ctx context.Context, cfg *config.Config, name string) error {
	if name == "" {
		return nil
	}
	c, err := connect(cfg)
	if err != nil {
		return err
	}
	defer c.close()
	o := operate.RemoveMemberOptions{
		Member: name, FromEtcd: c.etcd.RemoveIfMember, Progress: func(p operate.Progress) { j.printf("%s", p) },
	}
	show := j.newProgress()
	for end := time.Now().Add(removalPatience); ; {
		err := c.cluster.RemoveMember(ctx, o)
		no, isRefused := errors.AsType[*operate.Refusal](err)
		switch {
		case err == nil:
			return nil
		case !isRefused || no.Kind != operate.WrongState || time.Now().After(end):
			return fmt.Errorf("remove the lost member: %w", err)
		}
		show("waiting to remove the lost member: " + no.Reason)
		if err := pause(ctx); err != nil {
			return err
		}
	}
}

// resume refuses a file of another cluster. The member that was named may be down meanwhile.
func (j *joiner) resume(ctx context.Context, cfg *config.Config) error {
	if j.Witness && !cfg.Witness {
		return j.differs(cfg, "--witness")
	}
	pin, err := pinOf(cfg)
	if err != nil {
		return err
	}
	if _, err := j.client.Greet(ctx, pin); errors.Is(err, join.ErrOtherCluster) {
		return refuse(startOverHint, "%s has the configuration of %s in cluster %s, and %s is in another cluster",
			j.File, cfg.Name, cfg.Scope, j.Member)
	}
	return j.forgetAttempt()
}
