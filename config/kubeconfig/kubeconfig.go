// Package kubeconfig finds the API server of Kubernetes and the credentials for it: those of the
// pod's service account, or else those of a kubeconfig. It links client-go, which adds megabytes to
// a program, so no library of this module imports it.
package kubeconfig

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/transport"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/internal/version"
)

// serviceAccountDir is where a kubelet mounts a pod's token and the cluster's authority.
const serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

// patroniContext is the context that Patroni uses if none is named.
const patroniContext = "kind-kind"

// A connection whose server is gone must be given up well within a leader's ttl, so that another
// server is tried. client-go's own transport takes 45 seconds for that.
const (
	connectTimeout = 3 * time.Second // for TCP, and again for TLS
	pingAfter      = 3 * time.Second
	pingTimeout    = 3 * time.Second
)

// Connect returns a client that authenticates its requests, and the URL of the API server. It sends
// nothing. The file of a token is read again each minute, and after a refusal. log may be nil.
func Connect(k *config.Kubernetes, log *slog.Logger) (client *http.Client, server string, err error) {
	return connect(k, serviceAccountDir, logqueue.Wrap(log))
}

func connect(k *config.Kubernetes, accountDir string, log *slog.Logger) (*http.Client, string, error) {
	cfg, err := find(k, accountDir)
	if err == nil {
		err = checkSize(cfg.CAFile)
	}
	if err != nil {
		return nil, "", fmt.Errorf("find the credentials for Kubernetes: %w", err)
	}
	cfg.UserAgent = "tanist/" + version.Release
	if file := cfg.BearerTokenFile; file != "" { // client-go would repeat a refused token for a minute
		cfg.BearerToken, cfg.BearerTokenFile = "", ""
		cfg.Wrap(transport.ResettableTokenSourceWrapTransport(transport.NewCachedFileTokenSource(file)))
	}
	address, _, err := rest.DefaultServerUrlFor(cfg)
	if err != nil {
		return nil, "", fmt.Errorf("read the address of the API server: %w", err)
	}
	server := strings.TrimSuffix(address.String(), "/")
	client, err := newClient(cfg)
	if err == nil && k.BypassAPIService {
		cfg.Proxy, cfg.Dial = noProxy, newBypass(client, server, log).dial
		client, err = newClient(cfg)
	}
	if err != nil {
		return nil, "", fmt.Errorf("load the credentials for %s: %w", server, err)
	}
	return client, server, nil
}

// find never falls back to an address that nobody has named.
func find(k *config.Kubernetes, accountDir string) (*rest.Config, error) {
	notInPod := errors.New("KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set")
	if k.Service != "" {
		token := filepath.Join(accountDir, "token")
		if _, notInPod = files.ReadFile(token, files.Text); notInPod == nil {
			return &rest.Config{
				Host:            "https://" + k.Service,
				BearerTokenFile: token,
				TLSClientConfig: rest.TLSClientConfig{CAFile: cmp.Or(k.CACert, filepath.Join(accountDir, "ca.crt"))},
				Proxy:           noProxy, // as in Patroni: a pod's HTTPS_PROXY is meant for its archive
			}, nil
		}
	}
	files, err := load(k.Kubeconfigs)
	if err != nil {
		return nil, err
	}
	where := cmp.Or(strings.Join(k.Kubeconfigs, ", "), "KUBECONFIG")
	if len(files.Contexts) == 0 {
		return nil, fmt.Errorf("there is no service account (%w), and no context in %s "+
			"(hint: in a pod, mount the token of its service account; elsewhere, set KUBECONFIG)", notInPod, where)
	}
	name := k.Context
	if name == "" && files.Contexts[patroniContext] != nil {
		name = patroniContext
	}
	if name = cmp.Or(name, files.CurrentContext); files.Contexts[name] == nil {
		return nil, fmt.Errorf("there is no context %q in %s (hint: set kubernetes.context to one of those "+
			"that kubectl config get-contexts lists)", name, where)
	}
	if err := checkUserFiles(files.AuthInfos[files.Contexts[name].AuthInfo]); err != nil {
		return nil, fmt.Errorf("context %s of %s: %w", name, where, err)
	}
	cfg, err := clientcmd.NewNonInteractiveClientConfig(*files, name, &clientcmd.ConfigOverrides{}, nil).ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("context %s of %s: %w", name, where, err)
	}
	return cfg, nil
}

func noProxy(*http.Request) (*url.URL, error) { return nil, nil } //nolint:nilnil // as net/http defines it

// newClient puts client-go's authentication on a transport with short timeouts.
func newClient(cfg *rest.Config) (*http.Client, error) {
	settings, err := cfg.TransportConfig()
	if err != nil {
		return nil, err
	}
	base := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: connectTimeout}).DialContext,
		TLSHandshakeTimeout: connectTimeout,
		IdleConnTimeout:     2 * time.Minute,
		ForceAttemptHTTP2:   true,
		HTTP2:               &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout},
		DisableCompression:  settings.DisableCompression,
	}
	if base.TLSClientConfig, err = transport.TLSConfigFor(settings); err != nil {
		return nil, err
	}
	if settings.Proxy != nil {
		base.Proxy = settings.Proxy
	}
	if settings.DialHolder != nil {
		base.DialContext = settings.DialHolder.Dial
	}
	authenticated, err := transport.HTTPWrappersForConfig(settings, base)
	if err != nil {
		return nil, err
	}
	// A redirect would send the token to a server that nobody has named.
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &http.Client{Transport: authenticated, CheckRedirect: noRedirects}, nil
}
