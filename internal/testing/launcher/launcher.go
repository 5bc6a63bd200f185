// Package launcher knows how to run the servers of stores for tests and benchmarks: where each
// program is installed, how to configure it, its command line, and how to tell that it is ready.
//
// It starts no process itself, because its two users supervise processes differently. Package
// servertest ties a server to a test. Package testcluster runs it as another user, possibly in a
// network namespace.
//
// etcd and ZooKeeper come from Debian's packages etcd-server, zookeeper and default-jre-headless.
// Consul is built by "make tools". A program that is not there is reported as a
// [testtools.MissingError].
package launcher

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/internal/freeport"
	"github.com/tanist-ha/tanist/internal/testing/testtools"
)

// readyCheckTimeout limits one readiness check of a server that may never reply to it.
const readyCheckTimeout = time.Second

// Host is the place where servers run.
type Host struct {
	Dir string // holds the configuration files, data and logs
	IP  string // the servers listen on it

	// FreePorts returns n ports that are free on IP.
	FreePorts func(n int) ([]int, error)
	// Dial connects to a server.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Chown gives a file to the user that runs the servers.
	Chown func(path string) error
	// FindTool returns the path at which that user can run a program of package testtools.
	FindTool func(name string) (string, error)
}

// Localhost runs servers on 127.0.0.1 as the current user, with their files in dir.
func Localhost(dir string) Host {
	return Host{
		Dir:       dir,
		IP:        "127.0.0.1",
		FreePorts: freeport.Get,
		Dial:      new(net.Dialer).DialContext,
		Chown:     func(string) error { return nil },
		FindTool:  testtools.Path,
	}
}

// Server is a configured server of any store, ready to be started.
type Server struct {
	Name    string   // unique within its cluster
	Address string   // host:port for clients
	Args    []string // the command line, beginning with the program
	LogFile string   // where the caller should append the server's output
	DataDir string   // removing it while the server is stopped leaves an empty server

	// CheckReady checks once that the server serves requests, which needs a quorum.
	CheckReady func(ctx context.Context) error
}

// TLSFiles make a server use TLS with clients and require client certificates.
type TLSFiles struct {
	CA        string // the authority that must have signed the client certificates
	Cert, Key string // the server's certificate and key
}

// newServer names a server and its files.
func (h Host) newServer(store, name string, clientPort int) Server {
	dataDir := filepath.Join(h.Dir, store+"-"+name)
	return Server{Name: name, Address: h.address(clientPort), LogFile: dataDir + ".log", DataDir: dataDir}
}

func (h Host) address(port int) string { return net.JoinHostPort(h.IP, strconv.Itoa(port)) }

// writeFile writes a file that the servers can read.
func (h Host) writeFile(path string, content []byte) error {
	if err := os.WriteFile(path, content, 0o600); err != nil {
		return err
	}
	return h.Chown(path)
}

// urlScheme is the scheme of an HTTP server with these files, which are nil without TLS.
func urlScheme(files *TLSFiles) string {
	if files == nil {
		return "http"
	}
	return "https"
}

// httpGet returns the body of a response with status 200. Any other status is an error.
func httpGet(ctx context.Context, client *http.Client, url string, header http.Header) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, header)
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("GET %s: %s: %s", url, resp.Status, body)
	}
	return body, err
}
