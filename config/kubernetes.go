package config

import (
	"cmp"
	"net"
	"net/netip"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// Kubernetes is the section kubernetes.
type Kubernetes struct {
	Namespace string
	// NamespaceIsTopLevel says that the section names none, and Namespace is the top-level key.
	// Release 0.3.0 ignored that key, so a cluster that exists in "default" stays there.
	NamespaceIsTopLevel bool

	Labels map[string]string // of the cluster's pods and objects, without the scope's

	ScopeLabel, RoleLabel string
	TmpRoleLabel          string // a second role label, with the default values; "" for none
	// The values of RoleLabel.
	LeaderLabelValue, FollowerLabelValue, StandbyLeaderLabelValue string
	BootstrapLabels                                               map[string]string

	UseEndpoints bool   // instead of ConfigMaps
	PodIP        string // for the leader's Endpoints; "" for the pod's
	Ports        []KubernetesPort

	CACert           string // used with the pod's service account; "" for the one beside its token
	Context          string // of the kubeconfig; "" for the default
	BypassAPIService bool

	// From the environment.
	Service     string   // host:port of the API server in a pod; "" outside
	Kubeconfigs []string // the files of KUBECONFIG, or else ~/.kube/config
}

// KubernetesPort is a port of the leader's Endpoints.
type KubernetesPort struct {
	Name     string
	Port     int
	Protocol string // TCP, UDP or SCTP; "" leaves it to Kubernetes
}

// Kubernetes' rules for names.
var (
	dnsLabel   = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	objectName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`)
	labelWord  = regexp.MustCompile(`^[A-Za-z0-9]([-_.A-Za-z0-9]{0,61}[A-Za-z0-9])?$`)
)

const (
	dnsLabelHint  = "use up to 63 lowercase letters, digits and -"
	labelWordHint = "use up to 63 letters, digits, -, _ and ., with a letter or digit at each end"
)

func (c *Config) readKubernetes(s *document.Section, env environ) {
	if !s.Present() {
		return
	}
	k := &Kubernetes{
		Namespace:               cmp.Or(s.Text("namespace", ""), "default"),
		Labels:                  readLabels(s, "labels"),
		ScopeLabel:              readLabelName(s, "scope_label", "cluster-name"),
		RoleLabel:               readLabelName(s, "role_label", "role"),
		TmpRoleLabel:            readLabelName(s, "tmp_role_label", ""),
		LeaderLabelValue:        readLabelValue(s, "leader_label_value", "primary"),
		FollowerLabelValue:      readLabelValue(s, "follower_label_value", "replica"),
		StandbyLeaderLabelValue: readLabelValue(s, "standby_leader_label_value", "primary"),
		BootstrapLabels:         readLabels(s, "bootstrap_labels"),
		UseEndpoints:            s.Boolean("use_endpoints", false),
		PodIP:                   s.Text("pod_ip", ""),
		Ports:                   readKubernetesPorts(s),
		CACert:                  s.Text("cacert", ""),
		Context:                 s.Text("context", ""),
		BypassAPIService:        s.Boolean("bypass_api_service", false),
	}
	k.applyEnv(env)
	k.check(s)
	s.Known["retriable_http_codes"] = true // every request that fails is tried again
	for key := range s.Values {
		s.Known[key] = s.Known[key] || serviceKey.MatchString(key)
	}
	s.Done()
	c.inheritNamespace(k, s)
	c.Kubernetes, c.Namespace = k, dcs.DefaultNamespace
}

// serviceKey matches the keys that Spilo makes of the variables by which a kubelet names the API
// server, such as KUBERNETES_SERVICE_HOST and KUBERNETES_PORT_443_TCP.
var serviceKey = regexp.MustCompile(`^(service_(host|port\w*)|port(_\d+_\w+)?)$`)

// inheritNamespace takes the top-level namespace for that of the pods, as Patroni does. Spilo
// writes only that one.
func (c *Config) inheritNamespace(k *Kubernetes, s *document.Section) {
	top := s.Reader.Root().Values["namespace"]
	switch name := document.Text(top); {
	case top == nil, name == k.Namespace:
	case s.Text("namespace", "") == "" && dnsLabel.MatchString(name):
		k.Namespace, k.NamespaceIsTopLevel = name, true
	case c.Namespace != dcs.DefaultNamespace:
		s.Reader.Ignore(keyPath("namespace"), "does nothing here: the cluster is in the namespace "+k.Namespace,
			"kubernetes.namespace decides that")
	}
}

func (k *Kubernetes) applyEnv(env environ) {
	if host, port := env.get("KUBERNETES_SERVICE_HOST"), env.get("KUBERNETES_SERVICE_PORT"); host != "" && port != "" {
		k.Service = net.JoinHostPort(host, port)
	}
	k.Kubeconfigs = filepath.SplitList(env.get("KUBECONFIG"))
	if home := cmp.Or(env.get("HOME"), env.get("USERPROFILE")); len(k.Kubeconfigs) == 0 && home != "" {
		k.Kubeconfigs = []string{filepath.Join(home, ".kube", "config")}
	}
}

// check refuses what the API server would refuse only later, perhaps in the middle of a failover.
func (k *Kubernetes) check(s *document.Section) {
	if !dnsLabel.MatchString(k.Namespace) {
		s.FailValue("namespace", "the name of a namespace", dnsLabelHint)
	}
	if !s.Has("labels") {
		s.Reader.Fail(s.At("labels"), "is missing", "write the labels that all pods of the cluster have, or {}")
	}
	switch ip, err := netip.ParseAddr(k.PodIP); {
	case k.PodIP == "":
	case err != nil:
		s.FailValue("pod_ip", "an IP address", "leave it out to use the pod's")
	case k.UseEndpoints && !ip.IsGlobalUnicast():
		s.Reader.Fail(s.At("pod_ip"), "Endpoints cannot have the address "+k.PodIP, "leave it out to use the pod's")
	}
	if k.FollowerLabelValue == k.LeaderLabelValue {
		s.Reader.Fail(s.At("follower_label_value"), "equals leader_label_value",
			"choose another value; otherwise clients of the primary would be sent to standbys")
	}
	// The agent removes these labels at times, and the pod would leave its cluster.
	selects := func(key, label string) {
		if _, found := k.Labels[label]; found || label == k.ScopeLabel {
			s.Reader.Fail(s.At(key), label+" is also one of the labels that find the cluster's pods",
				"use another label")
		}
	}
	selects("role_label", k.RoleLabel)
	selects("tmp_role_label", k.TmpRoleLabel)
	for _, label := range document.SortedKeys(k.BootstrapLabels) {
		selects("bootstrap_labels", label)
	}
}

func isLabelName(text string) bool {
	prefix, name, found := strings.Cut(text, "/")
	if !found {
		return labelWord.MatchString(text)
	}
	return objectName.MatchString(prefix) && labelWord.MatchString(name)
}

func readLabelName(s *document.Section, key, def string) string {
	name := cmp.Or(s.Text(key, ""), def)
	if name != "" && !isLabelName(name) {
		s.FailValue(key, "the name of a label", labelWordHint)
	}
	return name
}

func readLabelValue(s *document.Section, key, def string) string {
	value := s.Text(key, def)
	if value != "" && !labelWord.MatchString(value) {
		s.FailValue(key, "the value of a label", labelWordHint)
	}
	return value
}

func readLabels(s *document.Section, key string) map[string]string {
	section := s.Sub(key)
	if !section.Present() {
		return nil
	}
	labels := map[string]string{}
	for _, name := range document.SortedKeys(section.Values) {
		if !isLabelName(name) {
			s.Reader.Fail(section.At(name), "is not the name of a label", labelWordHint)
		}
		labels[name] = readLabelValue(section, name, "")
	}
	return labels
}

func readKubernetesPorts(s *document.Section) []KubernetesPort {
	if !s.Has("ports") {
		return []KubernetesPort{{Port: 5432}}
	}
	const hint = "write, for example, [{name: postgresql, port: 5432}]"
	list, _ := s.Get("ports").([]any)
	if len(list) == 0 {
		s.FailKind("ports", "a list of ports", hint)
	}
	var ports []KubernetesPort
	names := map[string]bool{}
	for i, item := range list {
		path := append(s.At("ports"), document.Item(i))
		e := &document.Section{Reader: s.Reader, Path: path, Known: map[string]bool{}}
		var ok bool
		if e.Values, ok = item.(map[string]any); !ok {
			s.Reader.Fail(e.Path, "must be a mapping", hint)
			continue
		}
		p := KubernetesPort{Name: e.Text("name", ""), Port: int(e.Integer("port", 5432, 1, 65535, ""))}
		if e.Has("protocol") {
			p.Protocol = strings.ToUpper(e.OneOf("protocol", "tcp", "udp", "sctp"))
		}
		switch {
		case p.Name != "" && !dnsLabel.MatchString(p.Name):
			e.FailValue("name", "the name of a port", dnsLabelHint)
		case len(list) > 1 && (p.Name == "" || names[p.Name]):
			s.Reader.Fail(e.Path, "needs a name of its own, as there are several ports", hint)
		}
		e.Done()
		ports, names[p.Name] = append(ports, p), true
	}
	return ports
}

// checkKubernetesNames refuses a scope or a name that no object can have.
func (c *Config) checkKubernetesNames(r *document.Reader) {
	if c.Kubernetes == nil {
		return
	}
	if c.Scope != "" && (!objectName.MatchString(c.Scope) || !labelWord.MatchString(c.Scope)) {
		r.Fail(keyPath("scope"), "cannot be the name of an object in Kubernetes", dnsLabelHint)
	}
	if c.Name != "" && !objectName.MatchString(c.Name) {
		r.Fail(keyPath("name"), "cannot be the name of a pod", "set PATRONI_NAME from the pod's metadata.name")
	}
}
