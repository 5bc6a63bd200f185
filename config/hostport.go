package config

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/log/redact"
)

// HostPort is an address. The zero value is none.
type HostPort struct {
	Host string // without the brackets of IPv6
	Port int
}

// ParseHostPort splits HOST:PORT at the last colon. An IPv6 address may be in brackets, and must be
// if no port follows. port is the default port. If it is 0, s must have a port.
func ParseHostPort(s string, port int) (HostPort, error) {
	s = strings.Trim(s, document.Blanks)
	if what := document.DescribeInvisible(s); what != "" {
		return HostPort{}, fmt.Errorf("%q holds %s", redact.Address(s), what)
	}
	host, text := s, ""
	if before, after, ok := strings.CutLast(s, ":"); ok && !strings.HasSuffix(s, "]") {
		host, text = before, after
	}
	host = strings.TrimSpace(host)
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		host = host[1 : len(host)-1]
	}
	if text != "" {
		n, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil {
			return HostPort{}, fmt.Errorf("port of %q: not a number", redact.Address(s))
		}
		port = n
	}
	if host == "" || strings.ContainsAny(host, " \t/") {
		return HostPort{}, fmt.Errorf("%q has no host", redact.Address(s))
	}
	if !isHostList(host) {
		return HostPort{}, fmt.Errorf(
			"%q is not one address: separate addresses with commas, and put IPv6 addresses in brackets",
			redact.Address(s),
		)
	}
	if port < 1 || port > 65535 {
		return HostPort{}, fmt.Errorf("port of %q is not between 1 and 65535", redact.Address(s))
	}
	return HostPort{host, port}, nil
}

// isHostList reports whether host is a name or an address, or a comma-separated list of them, as
// listen allows.
func isHostList(host string) bool {
	for part := range strings.SplitSeq(host, ",") {
		part, _, _ = strings.Cut(strings.Trim(part, "[]"), "%") // the zone of a link-local address
		if strings.ContainsAny(part, ";'\"`“”‘’<>()=|@\\") || strings.Contains(part, ":") && net.ParseIP(part) == nil {
			return false
		}
	}
	return true
}

// String is HOST:PORT, with brackets around an IPv6 address; "" for none.
func (a HostPort) String() string {
	if a == (HostPort{}) {
		return ""
	}
	return net.JoinHostPort(a.Host, strconv.Itoa(a.Port))
}

// Loopback reports whether only this machine can reach the address.
func (a HostPort) Loopback() bool {
	if a.Host == "localhost" {
		return true
	}
	ip := net.ParseIP(a.Host)
	return ip != nil && ip.IsLoopback()
}

// Wildcard reports whether it stands for all addresses of the machine.
func (a HostPort) Wildcard() bool {
	ip := net.ParseIP(a.Host)
	return a.Host == "*" || ip != nil && ip.IsUnspecified()
}

// readListenAddress reads HOST:PORT, and :PORT, which stands for all addresses.
func readListenAddress(s *document.Section, key string) HostPort {
	if text, ok := s.Get(key).(string); ok && strings.HasPrefix(strings.Trim(text, document.Blanks), ":") {
		if hp, err := ParseHostPort("*"+strings.Trim(text, document.Blanks), 0); err == nil {
			return hp
		}
	}
	return readHostPort(s, key, 0)
}

// readHostPort reads HOST:PORT. If the default port is 0, the value must have a port.
func readHostPort(s *document.Section, key string, port int) HostPort {
	v := s.Get(key)
	if v == nil {
		return HostPort{}
	}
	text, ok := v.(string)
	if ok {
		if s.RefuseInvisible(key, text) {
			return HostPort{}
		}
		if hp, err := ParseHostPort(text, port); err == nil {
			return hp
		}
	}
	s.FailValue(key, "HOST:PORT", "for example 10.0.0.1:"+strconv.Itoa(max(port, 8008)))
	return HostPort{}
}
