// Package kubernetes is a [dcs.Backend] on the API server of Kubernetes, for members that run in
// pods. It imports nothing of k8s.io: the caller's HTTP client has the credentials.
//
// # Objects
//
// They are ConfigMaps, or Endpoints with [Config.UseEndpoints].
//
//   - SCOPE-tanist, the record, has the keys and the sessions. A transaction is one JSON Patch.
//   - SCOPE-leader (as Endpoints, SCOPE) is Patroni's lock. A leader holds it too, so that members
//     of Patroni and of tanist exclude each other. It also mirrors /status and /failsafe.
//   - SCOPE-config has /config, and mirrors /initialize and /history. It owns the record.
//   - SCOPE-failover has /failover, and SCOPE-sync mirrors /sync.
//   - Each member writes its role to the labels of its pod, and its key to the annotation "status".
//
// While Patroni leads, or was the last to lead, the mirrored keys are read from its objects.
// docs/internals/safety/kubernetes.md has the argument.
//
// # Rights
//
// A member needs create, deletecollection, get, list, patch and watch on those objects, and get,
// list, patch and watch on pods. With Endpoints it creates a Service for SCOPE-config if it may.
//
// # Differences from other stores
//
//   - The members end each other's sessions. While none runs, none expires.
//   - Keys are below /service/SCOPE/, so [dcs.Options.Namespace] must be empty.
//   - /config and /failover cannot be written in a transaction with other keys.
//   - All keys of a cluster share 1 MiB, or 256 KiB with Endpoints.
//   - A watch is closed after a minute, except for the following one.
//   - A member's quiet watch of its cluster leaves out the record while the cluster is calm. It
//     then reports a key that only the record has after the member's next renewal. Meanwhile a
//     standby's write of its positions returns no version, and its renewal may return an older one.
package kubernetes
