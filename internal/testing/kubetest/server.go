// Package kubetest runs a real kube-apiserver for tests, on its own etcd, on free ports of
// 127.0.0.1. There is no kubelet: pods are only objects.
//
//	func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }
//
//	ns := kubetest.Shared(t).Namespace(t, kubetest.ConfigMaps)
//	pod, err := ns.CreatePod(ctx, "demo-0", labels)
//	// ns.Member.HTTP, ns.Member.URL and ns.Name are what an agent needs
//
// Tests are skipped unless KUBE_APISERVER names the program, as it does in `make test-kubernetes`.
package kubetest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/launcher"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// Server is an API server. Its Process can be paused, resumed, killed and restarted; only a test
// that has a server of its own should do that.
type Server struct {
	servertest.Process
	Plane   *launcher.Kubernetes // has the authority's file, and makes transports and kubeconfigs
	Address string               // host:port
	Admin   Client               // may do everything

	etcd       servertest.Process
	namespaces atomic.Int32
}

// Require returns the path of kube-apiserver. It skips the test if none is named, and fails it if
// the one that is named is missing.
func Require(t testing.TB) string {
	t.Helper()
	program, err := launcher.FindAPIServer()
	switch {
	case os.Getenv(launcher.APIServerVariable) == "":
		t.Skip("needs a kube-apiserver: run make test-kubernetes")
	case err != nil:
		t.Fatal(err)
	}
	return program
}

// Start runs a server for t alone. That takes seconds.
func Start(t testing.TB) *Server {
	t.Helper()
	return StartAt(t, "127.0.0.1")
}

// StartAt is Start on another address, for a test that has a network namespace of its own. The
// options override those of the API server.
func StartAt(t testing.TB, ip string, options ...string) *Server {
	t.Helper()
	host := launcher.Localhost(t.TempDir())
	host.IP = ip
	s, err := start(Require(t), host, options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.stop)
	return s
}

// StartForNodes is StartAt with all controllers and a scheduler, for a test that brings kubelets.
func StartForNodes(t testing.TB, ip string) *Server {
	t.Helper()
	s := StartAt(t, ip, "--endpoint-reconciler-type=lease", "--kubelet-preferred-address-types=InternalIP")
	controllers := newProcess("kube-controller-manager", s.Plane.ControllerManager)
	controllers.Args = append(controllers.Args,
		"--controllers=*", "--root-ca-file="+s.Plane.CA, "--flex-volume-plugin-dir="+t.TempDir())
	scheduler := servertest.Process{
		Program: "kube-scheduler",
		Args: []string{
			filepath.Join(filepath.Dir(Require(t)), "kube-scheduler"),
			"--kubeconfig=" + s.Plane.AdminConfig, "--secure-port=0", "--leader-elect=false",
		},
		LogFile: filepath.Join(t.TempDir(), "kube-scheduler.log"),
		Serves:  controllers.Serves, // neither has a port to ask
	}
	servertest.Start(t, []*servertest.Process{&controllers, &scheduler})
	return s
}

var shared struct {
	once   sync.Once
	inMain bool
	dir    string
	server *Server
	err    error
}

// Main runs the tests of a package that uses Shared, and then stops the server.
func Main(m interface{ Run() int }) int {
	shared.inMain = true
	code := m.Run()
	if shared.server != nil {
		shared.server.stop()
	}
	if err := os.RemoveAll(shared.dir); err != nil {
		fmt.Fprintln(os.Stderr, "remove the files of the API server:", err)
		return 1
	}
	return code
}

// Shared returns the server that the tests of a package share. The first call starts it.
func Shared(t testing.TB) *Server {
	t.Helper()
	program := Require(t)
	if !shared.inMain {
		t.Fatal("kubetest.Shared needs a TestMain that calls kubetest.Main")
	}
	shared.once.Do(func() {
		if shared.dir, shared.err = os.MkdirTemp("", "kubetest-"); shared.err == nil {
			shared.server, shared.err = start(program, launcher.Localhost(shared.dir))
		}
	})
	if shared.err != nil {
		t.Fatal(shared.err)
	}
	return shared.server
}

func start(program string, host launcher.Host, options ...string) (*Server, error) {
	plane, err := launcher.PrepareKubernetes(host, program, 1)
	if err != nil {
		return nil, err
	}
	s := &Server{
		Process: newProcess("kube-apiserver", plane.APIServers[0]),
		Plane:   plane,
		Address: plane.APIServers[0].Address,
		etcd:    newProcess("etcd", plane.Etcd),
	}
	s.Args = append(s.Args, options...)
	s.Admin = NewClient(s.Address, plane.Transport(), plane.AdminToken)
	for _, p := range []*servertest.Process{&s.etcd, &s.Process} {
		if err := servertest.Run([]*servertest.Process{p}); err != nil {
			s.stop()
			log, _ := os.ReadFile(p.LogFile)
			return nil, fmt.Errorf("%w; its log ends:\n%s", err, log[max(0, len(log)-1500):])
		}
	}
	return s, nil
}

func newProcess(program string, s launcher.Server) servertest.Process {
	return servertest.Process{
		Program: program,
		Args:    s.Args,
		LogFile: s.LogFile,
		Serves:  func(ctx context.Context) bool { return s.CheckReady(ctx) == nil },
	}
}

func (s *Server) stop() {
	s.Admin.HTTP.CloseIdleConnections()
	s.Kill()
	s.etcd.Kill()
}

// ControllerManager runs the controllers for Endpoints, their slices and garbage collection until
// t ends. They act on all namespaces. It does not wait for them: wait for what they should do.
func (s *Server) ControllerManager(t testing.TB) *servertest.Process {
	t.Helper()
	p := newProcess("kube-controller-manager", s.Plane.ControllerManager)
	servertest.Start(t, []*servertest.Process{&p})
	return &p
}

// Client returns a client with connections of its own, which are closed when t ends.
func (s *Server) Client(t testing.TB, token string) Client {
	c := NewClient(s.Address, s.Plane.Transport(), token)
	t.Cleanup(c.HTTP.CloseIdleConnections)
	return c
}

// TestNamespace is the namespace of one test.
type TestNamespace struct {
	*Namespace
	Member      Client // has the rights of the namespace's Role, and no others
	MemberToken string
}

// Namespace creates a new namespace whose members keep their state in objects of this resource.
func (s *Server) Namespace(t testing.TB, objects Resource) *TestNamespace {
	t.Helper()
	ns, err := CreateNamespace(t.Context(), s.Admin, fmt.Sprint("test-", s.namespaces.Add(1)), objects)
	if err != nil {
		t.Fatal(err)
	}
	token, err := ns.Token(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return &TestNamespace{Namespace: ns, Member: s.Client(t, token), MemberToken: token}
}
