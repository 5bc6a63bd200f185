package embedetcd

import (
	"net/http"
	"net/url"
)

// warnOfWebProxy names the cause of what would look like a network fault. etcd takes a proxy from
// the environment, and has no setting against that. The environment belongs to our caller.
func (c Config) warnOfWebProxy() {
	for _, p := range c.peers() {
		address, err := url.Parse(p.URL)
		if err != nil {
			continue // etcd reports it
		}
		if proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: address}); proxy != nil {
			c.logger().Warn("the embedded etcd connects to its members through the web proxy of this process "+
				"(hint: add all members to NO_PROXY)", "proxy", proxy.Host, "member", p.Name)
			return
		}
	}
}
