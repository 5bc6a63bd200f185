package launcher

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testtools"
)

// zooKeeperJars are the files of Debian's packages. The manifest of zookeeper.jar names all its
// dependencies except a logger and the codec that TLS needs.
var zooKeeperJars = []string{
	"/usr/share/java/zookeeper.jar",
	"/usr/share/java/slf4j-simple.jar",
	"/usr/share/java/netty-codec.jar",
}

// ZooKeeperOptions describe a ZooKeeper ensemble. Only Tick is required.
type ZooKeeperOptions struct {
	Members int             // 0 means 1
	Tick    time.Duration   // tickTime; by default a session lasts 2 to 20 ticks
	Ticks   []time.Duration // tickTime of each member, if they differ
	Config  []string        // lines that add to or override the configuration
	TLS     *TLSFiles       // if set, TLS is served on a second port
}

// ZooKeeper is one member of an ensemble.
type ZooKeeper struct {
	Server
	TLSAddress string // host:port for clients that use TLS; empty without TLS
	host       Host
}

// zooKeeperPorts are the ports of one member.
type zooKeeperPorts struct{ client, quorum, election, tls int }

// PrepareZooKeeper configures the members of a new ensemble.
func PrepareZooKeeper(h Host, o ZooKeeperOptions) ([]*ZooKeeper, error) {
	command, err := findZooKeeper()
	if err != nil {
		return nil, err
	}
	free, err := h.FreePorts(4 * max(o.Members, 1))
	if err != nil {
		return nil, err
	}
	var ports []zooKeeperPorts
	for p := range slices.Chunk(free, 4) {
		ports = append(ports, zooKeeperPorts{client: p[0], quorum: p[1], election: p[2], tls: p[3]})
	}
	shared, err := sharedZooKeeperConfig(h, o, ports)
	if err != nil {
		return nil, err
	}
	var members []*ZooKeeper
	for i, p := range ports {
		z := &ZooKeeper{Server: h.newServer("zookeeper", "m"+strconv.Itoa(i), p.client), host: h}
		dir := z.DataDir
		if err := writeMyID(h, dir, i+1); err != nil {
			return nil, err
		}
		z.DataDir = filepath.Join(dir, "version-2") // myid must survive the removal of the data
		z.CheckReady = z.checkServing

		config := append([]string{"dataDir=" + dir, fmt.Sprintf("clientPort=%d", p.client)}, shared...)
		if len(o.Ticks) > 0 {
			config = append(config, fmt.Sprintf("tickTime=%d", o.Ticks[i].Milliseconds())) // the last line wins
		}
		if o.TLS != nil {
			z.TLSAddress = h.address(p.tls)
			config = append(config, fmt.Sprintf("secureClientPort=%d", p.tls))
		}
		file := dir + ".cfg"
		if err := h.writeFile(file, []byte(strings.Join(config, "\n")+"\n")); err != nil {
			return nil, err
		}
		z.Args = append(slices.Clone(command), file)
		members = append(members, z)
	}
	return members, nil
}

// findZooKeeper returns the command line of a server, without the configuration file.
func findZooKeeper() ([]string, error) {
	const hint = "run scripts/install-packages test"
	java, err := exec.LookPath("java")
	if err != nil {
		return nil, &testtools.MissingError{Program: "java", Hint: hint}
	}
	for _, jar := range zooKeeperJars {
		if _, err := os.Stat(jar); err != nil {
			return nil, &testtools.MissingError{Program: "ZooKeeper (" + jar + ")", Hint: hint}
		}
	}
	return []string{
		java, "-Xmx128m", "-Xms32m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
		"-cp", strings.Join(zooKeeperJars, ":"),
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"org.apache.zookeeper.server.quorum.QuorumPeerMain",
	}, nil
}

// sharedZooKeeperConfig returns the configuration lines that are the same for all members.
func sharedZooKeeperConfig(h Host, o ZooKeeperOptions, ports []zooKeeperPorts) ([]string, error) {
	config := []string{
		fmt.Sprintf("tickTime=%d", o.Tick.Milliseconds()),
		"initLimit=50", // ticks that a returning member has to catch up
		"syncLimit=25", // ticks that a member may lag
		"clientPortAddress=" + h.IP,
		"admin.enableServer=false",
		"4lw.commands.whitelist=*",
	}
	config = append(config, o.Config...)
	if len(ports) > 1 {
		for i, p := range ports {
			config = append(config, fmt.Sprintf("server.%d=%s:%d:%d", i+1, h.IP, p.quorum, p.election))
		}
	}
	if o.TLS == nil {
		return config, nil
	}
	keyStore := filepath.Join(h.Dir, "zookeeper-keystore.pem")
	if err := writeKeyStore(h, keyStore, o.TLS); err != nil {
		return nil, fmt.Errorf("write ZooKeeper's key store: %w", err)
	}
	return append(config,
		"secureClientPortAddress="+h.IP,
		"serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
		"ssl.clientAuth=need",
		"ssl.hostnameVerification=false",
		"ssl.keyStore.location="+keyStore,
		"ssl.keyStore.type=PEM",
		"ssl.trustStore.location="+o.TLS.CA,
		"ssl.trustStore.type=PEM",
	), nil
}

// writeKeyStore puts the server's key and certificate into one file, as ZooKeeper requires.
func writeKeyStore(h Host, path string, files *TLSFiles) error {
	cert, err := os.ReadFile(files.Cert)
	if err != nil {
		return err
	}
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		return err
	}
	der, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey) // Java reads no other format
	if err != nil {
		return err
	}
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	return h.writeFile(path, append(key, cert...))
}

// writeMyID creates a member's directory with the file that holds its number.
func writeMyID(h Host, dir string, id int) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	if err := h.Chown(dir); err != nil {
		return err
	}
	return h.writeFile(filepath.Join(dir, "myid"), []byte(strconv.Itoa(id)+"\n"))
}

// checkServing needs its timeout because a starting server may never reply to a command (a race in
// ZooKeeper 3.8).
func (z *ZooKeeper) checkServing(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyCheckTimeout)
	defer cancel()
	counters, err := z.Monitor(ctx)
	if err == nil && counters["zk_server_state"] == "" {
		err = errors.New("ZooKeeper is not serving requests")
	}
	return err
}

// IsLeader reports whether the server leads its ensemble or runs standalone.
func (z *ZooKeeper) IsLeader(ctx context.Context) bool {
	counters, err := z.Monitor(ctx)
	state := counters["zk_server_state"]
	return err == nil && (state == "leader" || state == "standalone")
}

// Monitor returns the output of the four-letter command mntr by name, e.g. "zk_server_state" and
// "zk_packets_received".
func (z *ZooKeeper) Monitor(ctx context.Context) (map[string]string, error) {
	text, err := z.Command(ctx, "mntr")
	if err != nil {
		return nil, err
	}
	counters := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "\t"); ok {
			counters[name] = value
		}
	}
	return counters, nil
}

// Command sends a four-letter command, such as "conf" or "dump", and returns the reply.
func (z *ZooKeeper) Command(ctx context.Context, command string) (string, error) {
	conn, err := z.host.Dial(ctx, "tcp", z.Address)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	if _, err := io.WriteString(conn, command); err != nil {
		return "", err
	}
	reply, err := io.ReadAll(conn)
	return string(reply), err
}
