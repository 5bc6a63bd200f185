package config_test

import (
	"fmt"

	"github.com/tanist-ha/tanist/config"
)

// A member's file is read once. The dynamic configuration is merged with it after each change.
func Example() {
	c, warnings, err := config.Load(config.Options{Environ: []string{`PATRONI_CONFIGURATION=
scope: batman
name: node1
etcd3: {hosts: "10.0.0.1:2379,10.0.0.2:2379"}
postgresql:
  data_dri: /data
  parameters: {work_mem: 8MB}
`}})
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, w := range warnings {
		fmt.Printf("%s: %s\n", w.Key, w.Hint)
	}
	fmt.Println(c.Name, c.Etcd3.Endpoints())

	s, err := c.Dynamic([]byte(`{
		"ttl": 40,
		"synchronous_mode": true,
		"postgresql": {"parameters": {"work_mem": "4MB", "max_connections": 200}}
	}`))
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(s.TTL, s.LoopWait, s.RetryTimeout)
	fmt.Println(s.Postgres.Parameters["work_mem"], s.Postgres.Controlled["max_connections"])
	for _, n := range s.Notices {
		fmt.Println(n)
	}
	// Output:
	// postgresql.data_dri: did you mean postgresql.data_dir?
	// node1 [http://10.0.0.1:2379 http://10.0.0.2:2379]
	// 40s 10s 10s
	// 8MB 200
	// this member's file overrides the dynamic configuration for postgresql.parameters.work_mem
}

// A change of the cluster's document keeps the order of its keys.
func ExamplePatch() {
	doc, changed, err := config.Patch(
		[]byte(`{"ttl":30,"loop_wait":10,"postgresql":{"parameters":{"work_mem":"4MB"}}}`),
		[]byte(`{"loop_wait":null,"ttl":"30","postgresql":{"parameters":{"work_mem":"8MB"}}}`))
	fmt.Println(string(doc), changed, err)
	// Output: {"ttl":30,"postgresql":{"parameters":{"work_mem":"8MB"}}} true <nil>
}
