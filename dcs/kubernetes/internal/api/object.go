package api

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
)

// Resource is a kind of object, by its name in a path.
type Resource string

// The resources that a member uses.
const (
	ConfigMaps Resource = "configmaps"
	Endpoints  Resource = "endpoints"
	Pods       Resource = "pods"
	Services   Resource = "services"
)

// Kind is the name of the resource's type.
func (r Resource) Kind() string {
	return map[Resource]string{ConfigMaps: "ConfigMap", Endpoints: "Endpoints", Pods: "Pod", Services: "Service"}[r]
}

// KeepAnnotation keeps a starting controller manager from deleting Endpoints that have no Service.
// It also keeps their addresses out of EndpointSlices.
const KeepAnnotation = "control-plane.alpha.kubernetes.io/leader"

// Object has the fields of all four resources that matter here. Its methods accept nil, which is an
// object that does not exist. An object that came from the server is never changed.
type Object struct {
	Metadata Metadata          `json:"metadata"`
	Data     map[string]string `json:"data,omitempty"`
	Subsets  []Subset          `json:"subsets,omitempty"`
	Spec     Spec              `json:"spec,omitzero"`
	Status   PodStatus         `json:"status,omitzero"`
}

// Metadata is what all objects have.
type Metadata struct {
	Name            string            `json:"name,omitempty"`
	UID             string            `json:"uid,omitempty"`
	ResourceVersion string            `json:"resourceVersion,omitempty"`
	Labels          map[string]string `json:"labels,omitempty"`
	Annotations     map[string]string `json:"annotations,omitempty"`
	OwnerReferences []Reference       `json:"ownerReferences,omitempty"`
	ManagedFields   []struct{}        `json:"managedFields,omitempty"`
}

// Reference names another object.
type Reference struct {
	APIVersion      string `json:"apiVersion,omitempty"`
	Kind            string `json:"kind"`
	Namespace       string `json:"namespace,omitempty"`
	Name            string `json:"name"`
	UID             string `json:"uid"`
	ResourceVersion string `json:"resourceVersion,omitempty"`
}

// Spec is that of a pod or a Service.
type Spec struct {
	Hostname  string `json:"hostname,omitempty"`
	NodeName  string `json:"nodeName,omitempty"`
	ClusterIP string `json:"clusterIP,omitempty"`
}

// PodStatus is what the kubelet reports.
type PodStatus struct {
	PodIP string `json:"podIP,omitempty"`
}

// Subset says where Endpoints send clients.
type Subset struct {
	Addresses []Address `json:"addresses"`
	Ports     []Port    `json:"ports"`
}

// Address is a pod in a Subset.
type Address struct {
	IP        string    `json:"ip"`
	Hostname  string    `json:"hostname,omitempty"`
	NodeName  string    `json:"nodeName,omitempty"`
	TargetRef Reference `json:"targetRef,omitzero"`
}

// Port is a port in a Subset.
type Port struct {
	Name     string `json:"name,omitempty"`
	Port     int    `json:"port"`
	Protocol string `json:"protocol,omitempty"`
}

// UID is empty if the object does not exist.
func (o *Object) UID() string {
	if o == nil {
		return ""
	}
	return o.Metadata.UID
}

// Version is the resourceVersion as a number, or 0.
func (o *Object) Version() dcs.Version {
	if o == nil {
		return 0
	}
	v, _ := strconv.ParseInt(o.Metadata.ResourceVersion, 10, 64)
	return dcs.Version(v)
}

// Annotations may be nil.
func (o *Object) Annotations() map[string]string {
	if o == nil {
		return nil
	}
	return o.Metadata.Annotations
}

// Labels are labels with their values.
type Labels map[string]string

// Selector selects the objects that have all of the labels.
func (l Labels) Selector() string {
	var terms []string
	for _, name := range slices.Sorted(maps.Keys(l)) {
		terms = append(terms, name+"="+l[name])
	}
	return strings.Join(terms, ",")
}

// Match reports whether Selector selects o.
func (l Labels) Match(o *Object) bool {
	for name, want := range l {
		if value, ok := o.Metadata.Labels[name]; !ok || value != want {
			return false
		}
	}
	return true
}

// Changes are new values of labels or annotations. Nil removes one.
type Changes map[string]*string

// Set sets name to value, or removes it if value is empty.
func (c Changes) Set(name, value string) {
	if c[name] = nil; value != "" {
		c[name] = &value
	}
}

// Alter reports whether the changes would alter values.
func (c Changes) Alter(values map[string]string) bool {
	for name, want := range c {
		if value, ok := values[name]; ok != (want != nil) || ok && value != *want {
			return true
		}
	}
	return false
}

// Values is the result of the changes on an empty map.
func (c Changes) Values() map[string]string {
	values := map[string]string{}
	for name, value := range c {
		if value != nil {
			values[name] = *value
		}
	}
	return values
}

// Merge is a JSON Merge Patch.
type Merge struct {
	Metadata MergeMetadata `json:"metadata"`
	Subsets  []Subset      `json:"subsets,omitzero"` // nil leaves them alone, empty removes them
}

// MergeMetadata has the changes. The patch fails unless the object has UID and ResourceVersion,
// where they are given.
type MergeMetadata struct {
	UID             string  `json:"uid,omitempty"`
	ResourceVersion string  `json:"resourceVersion,omitempty"`
	Labels          Changes `json:"labels,omitempty"`
	Annotations     Changes `json:"annotations,omitempty"`
}

// Operation is one step of a JSON Patch.
type Operation struct {
	Op    string `json:"op"`
	Path  string `json:"path"`
	From  string `json:"from,omitempty"`
	Value any    `json:"value,omitempty"`
}
