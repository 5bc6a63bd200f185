package kubernetes

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/log/logqueue"
)

// Config says where the API server is, and has the settings of Patroni's section "kubernetes" that
// concern objects. Client and URL are required. The defaults of the others are Patroni's.
type Config struct {
	// Client adds TLS and credentials. It must have no Timeout, which would end watches. With
	// HTTP/2 it should send pings, as all requests wait on a connection that has fallen silent.
	Client *http.Client
	// URL of the API server: "https://host:port".
	URL string
	// Namespace of Kubernetes that has the pods and objects. Empty means "default".
	Namespace string
	// Scope is the member's cluster. A tool may leave it empty, and reaches all clusters.
	Scope string
	// Name is that of the member and its pod. It is empty for a tool, which ends no sessions,
	// writes no pod, and changes nothing when it reads.
	Name string
	// Labels select the pods and objects, together with ScopeLabel. New objects get them.
	Labels map[string]string
	// ScopeLabel has the scope as its value. Empty means "cluster-name".
	ScopeLabel string
	// RoleLabel shows a pod's role. Empty means "role".
	RoleLabel string
	// The values of RoleLabel. Empty means "primary", "primary" and "replica".
	LeaderLabelValue, StandbyLeaderLabelValue, FollowerLabelValue string
	// TmpRoleLabel is an optional second label that has those default values.
	TmpRoleLabel string
	// BootstrapLabels are on a pod while its data directory is being created.
	BootstrapLabels map[string]string
	// UseEndpoints selects Endpoints instead of ConfigMaps. All members must agree on it.
	UseEndpoints bool
	// PodIP is the member's address in the leader's Endpoints. Empty means the pod's.
	PodIP string
	// Ports are those of the leader's Endpoints. None means 5432.
	Ports []Port
	// Logger gets failures that fail no request, such as that of a label. Nil disables logging.
	Logger *slog.Logger
}

// Port is a port of the leader's Endpoints. Its name must be that of the Service's port.
type Port struct {
	Name     string // may be empty if there is only one
	Port     int    // 0 means 5432
	Protocol string // empty means TCP
}

func (c Config) withDefaults() Config {
	c.Namespace = cmp.Or(c.Namespace, "default")
	c.ScopeLabel, c.RoleLabel = cmp.Or(c.ScopeLabel, "cluster-name"), cmp.Or(c.RoleLabel, "role")
	c.LeaderLabelValue = cmp.Or(c.LeaderLabelValue, "primary")
	c.StandbyLeaderLabelValue = cmp.Or(c.StandbyLeaderLabelValue, "primary")
	c.FollowerLabelValue = cmp.Or(c.FollowerLabelValue, "replica")
	c.Labels, c.BootstrapLabels = maps.Clone(c.Labels), maps.Clone(c.BootstrapLabels)
	if c.Ports = slices.Clone(c.Ports); len(c.Ports) == 0 {
		c.Ports = []Port{{}}
	}
	for i := range c.Ports {
		c.Ports[i].Port = cmp.Or(c.Ports[i].Port, 5432)
	}
	c.Logger = logqueue.Wrap(c.Logger)
	return c
}

// The names that Kubernetes accepts.
var (
	dnsLabel   = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	dnsName    = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`)
	labelValue = regexp.MustCompile(`^[A-Za-z0-9]([-_.A-Za-z0-9]{0,61}[A-Za-z0-9])?$`)
)

const (
	dnsRule   = "use lower-case letters, digits and inner '-'"
	labelRule = "use at most 63 letters, digits and inner '-', '_' or '.'"
)

// Validate reports everything that is wrong with c. It leaves Client and URL to New.
func (c Config) Validate() error {
	c = c.withDefaults()
	var errs []error
	if !dnsLabel.MatchString(c.Namespace) {
		errs = append(errs, invalid("namespace", c.Namespace, dnsRule))
	}
	if c.Scope != "" || c.Name != "" {
		errs = append(errs, checkScope(c.Scope))
	}
	if c.Name != "" && !dnsName.MatchString(c.Name) {
		errs = append(errs, invalid("name", c.Name, "it must be the name of the member's pod"))
	}
	errs = append(errs, c.checkLabels()...)
	if c.UseEndpoints {
		errs = append(errs, c.checkSubset()...)
	}
	return errors.Join(errs...)
}

func invalid(setting, value, why string) error {
	return fmt.Errorf("kubernetes: %s %q: %s", setting, value, why)
}

func checkScope(scope string) error {
	if !dnsName.MatchString(scope) || !labelValue.MatchString(scope) {
		return invalid("scope", scope, "it names objects and is a label's value, so "+dnsRule+", 63 at most")
	}
	return nil
}

func (c Config) checkLabels() (errs []error) {
	// changes says that members add and remove the label.
	check := func(setting, name, value string, changes bool) {
		prefix, rest, hasPrefix := strings.Cut(name, "/")
		_, selects := c.Labels[name]
		switch {
		case hasPrefix && (!dnsName.MatchString(prefix) || !labelValue.MatchString(rest)),
			!hasPrefix && !labelValue.MatchString(name):
			errs = append(errs, invalid(setting, name, "not a label's name: after any 'domain/', "+labelRule))
		case value != "" && !labelValue.MatchString(value):
			errs = append(errs, invalid(setting, value, "not a label's value: "+labelRule))
		case changes && (selects || name == c.ScopeLabel):
			errs = append(errs, invalid(setting, name, "it also selects the cluster's pods, so it must not change"))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.Labels)) {
		check("labels", name, c.Labels[name], false)
	}
	for _, name := range slices.Sorted(maps.Keys(c.BootstrapLabels)) {
		check("bootstrap_labels", name, c.BootstrapLabels[name], true)
	}
	check("scope_label", c.ScopeLabel, "", false)
	check("role_label", c.RoleLabel, "", true)
	if c.TmpRoleLabel != "" {
		check("tmp_role_label", c.TmpRoleLabel, "", true)
	}
	check("leader_label_value", "role", c.LeaderLabelValue, false)
	check("standby_leader_label_value", "role", c.StandbyLeaderLabelValue, false)
	check("follower_label_value", "role", c.FollowerLabelValue, false)
	return errs
}

// checkSubset finds what the API server would refuse in the leader's Endpoints. That would only
// show when this member is to lead.
func (c Config) checkSubset() (errs []error) {
	if ip, err := netip.ParseAddr(c.PodIP); c.PodIP != "" && (err != nil || !ip.IsGlobalUnicast()) {
		errs = append(errs, invalid("pod_ip", c.PodIP, "Endpoints need an IP address, not loopback or link-local"))
	}
	for _, p := range c.Ports {
		if p.Port < 1 || p.Port > 65535 {
			errs = append(errs, invalid("ports: port", fmt.Sprint(p.Port), "must be between 1 and 65535"))
		}
		if (p.Name != "" || len(c.Ports) > 1) && !dnsLabel.MatchString(p.Name) {
			errs = append(errs, invalid("ports: name", p.Name, dnsRule+"; only a single port may have none"))
		}
		if !slices.Contains([]string{"", "TCP", "UDP", "SCTP"}, p.Protocol) {
			errs = append(errs, invalid("ports: protocol", p.Protocol, "must be TCP, UDP or SCTP"))
		}
	}
	return errs
}
