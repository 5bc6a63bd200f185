package launcher

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"

	"github.com/tanist-ha/tanist/internal/testing/testcert"
	"github.com/tanist-ha/tanist/internal/testing/testtools"
)

// APIServerVariable names the environment variable that holds the path of kube-apiserver. The
// controller manager is expected beside it.
const APIServerVariable = "KUBE_APISERVER"

// ServiceNetwork has the addresses of Services. Pods reach the API server at its first one.
const ServiceNetwork = "192.0.2.0/24"

// Kubernetes is a control plane without a scheduler and without nodes.
type Kubernetes struct {
	Etcd              Server
	APIServers        []Server
	ControllerManager Server // for Endpoints, their slices and garbage collection; always "ready"

	CA          string // file of the authority that signed the API servers' certificate
	Certificate testcert.Files
	AdminToken  string
	AdminConfig string // a kubeconfig file with that token

	host  Host
	roots *x509.CertPool
}

// FindAPIServer returns the program that APIServerVariable names, or a [testtools.MissingError].
func FindAPIServer() (string, error) {
	program := os.Getenv(APIServerVariable)
	if program == "" {
		return "", &testtools.MissingError{
			Program: "kube-apiserver",
			Hint:    "run make test-kubernetes, or set " + APIServerVariable + "=PATH",
		}
	}
	if _, err := os.Stat(program); err != nil {
		return "", fmt.Errorf("%s: %w", APIServerVariable, err)
	}
	return program, nil
}

// PrepareKubernetes configures n API servers on one etcd. program is kube-apiserver.
func PrepareKubernetes(h Host, program string, n int) (*Kubernetes, error) {
	k := &Kubernetes{AdminToken: rand.Text(), host: h}
	credentials, err := k.writeCredentials()
	if err != nil {
		return nil, fmt.Errorf("write the credentials of Kubernetes: %w", err)
	}
	plain := &http.Client{Transport: &http.Transport{DialContext: h.Dial, DisableKeepAlives: true}}
	etcd, err := PrepareEtcd(h, EtcdOptions{Client: plain})
	if err != nil {
		return nil, err
	}
	k.Etcd = etcd[0].Server
	ports, err := h.FreePorts(n)
	if err != nil {
		return nil, err
	}
	for i, port := range ports {
		s := h.newServer("kube-apiserver", strconv.Itoa(i), port)
		// The defaults listen on all addresses and allow everything.
		s.Args = append([]string{
			program,
			"--etcd-servers=" + etcd[0].URL,
			"--bind-address=" + h.IP,
			"--secure-port=" + strconv.Itoa(port),
			"--advertise-address=" + h.IP,
			"--endpoint-reconciler-type=none",
			"--profiling=false",
			"--anonymous-auth=false",
			"--authorization-mode=RBAC",
			"--service-account-issuer=https://" + h.address(ports[0]),
			"--service-cluster-ip-range=" + ServiceNetwork,
		}, credentials...)
		s.CheckReady = func(ctx context.Context) error { return k.checkReady(ctx, s.Address) }
		k.APIServers = append(k.APIServers, s)
	}
	return k, k.prepareControllerManager(filepath.Join(filepath.Dir(program), "kube-controller-manager"))
}

// Transport returns a new transport that trusts the API servers and speaks HTTP/2.
func (k *Kubernetes) Transport() *http.Transport {
	return &http.Transport{
		DialContext:       k.host.Dial,
		TLSClientConfig:   &tls.Config{RootCAs: k.roots},
		ForceAttemptHTTP2: true,
	}
}

// Kubeconfig is the text of a file with one context, "test", for the API server at address. Patroni
// reads the token, and client-go prefers its file.
func (k *Kubernetes) Kubeconfig(address, namespace, token, tokenFile string) string {
	return fmt.Sprintf(`apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test, namespace: %q}}]
clusters: [{name: test, cluster: {server: %q, certificate-authority: %q}}]
users: [{name: test, user: {token: %q, tokenFile: %q}}]
`, namespace, "https://"+address, k.CA, token, tokenFile)
}

// writeCredentials returns the API server's options that name the files.
func (k *Kubernetes) writeCredentials() (args []string, err error) {
	h := k.host
	ca, err := testcert.New(h.Dir, "kube-ca")
	if err != nil {
		return nil, err
	}
	server, err := ca.Issue("kube-apiserver", h.IP, "192.0.2.1", "kubernetes.default.svc")
	if err != nil {
		return nil, err
	}
	signer, err := ca.Issue("kube-accounts")
	if err != nil {
		return nil, err
	}
	for _, file := range []string{ca.File, server.Cert, server.Key, signer.Key} {
		if err := h.Chown(file); err != nil {
			return nil, err
		}
	}
	pem, err := os.ReadFile(ca.File)
	if err != nil {
		return nil, err
	}
	k.CA, k.Certificate, k.roots = ca.File, server, x509.NewCertPool()
	k.roots.AppendCertsFromPEM(pem)
	tokens := filepath.Join(h.Dir, "kube-tokens.csv")
	return []string{
		"--tls-cert-file=" + server.Cert,
		"--tls-private-key-file=" + server.Key,
		"--token-auth-file=" + tokens,
		"--service-account-key-file=" + signer.Key,
		"--service-account-signing-key-file=" + signer.Key,
	}, h.writeFile(tokens, []byte(k.AdminToken+",admin,admin,system:masters\n"))
}

func (k *Kubernetes) prepareControllerManager(program string) error {
	h := k.host
	token := filepath.Join(h.Dir, "kube-admin.token")
	k.AdminConfig = filepath.Join(h.Dir, "kube-admin.yaml")
	k.ControllerManager = Server{
		Name:    "controllers",
		LogFile: filepath.Join(h.Dir, "kube-controller-manager.log"),
		Args: []string{
			program,
			"--kubeconfig=" + k.AdminConfig,
			"--secure-port=0",
			"--bind-address=" + h.IP,
			"--leader-elect=false",
			"--controllers=endpoints-controller,endpointslice-controller,endpointslice-mirroring-controller," +
				"garbage-collector-controller",
		},
		CheckReady: func(context.Context) error { return nil }, // it has no port to ask
	}
	if err := h.writeFile(token, []byte(k.AdminToken)); err != nil {
		return err
	}
	return h.writeFile(k.AdminConfig, []byte(k.Kubeconfig(k.APIServers[0].Address, "default", k.AdminToken, token)))
}

func (k *Kubernetes) checkReady(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, readyCheckTimeout)
	defer cancel()
	transport := k.Transport()
	defer transport.CloseIdleConnections()
	header := http.Header{"Authorization": {"Bearer " + k.AdminToken}}
	_, err := httpGet(ctx, &http.Client{Transport: transport}, "https://"+address+"/readyz", header)
	return err
}
