//go:build linux

package testcluster

import (
	"context"
	"encoding/csv"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// HAProxy is a running HAProxy with a user's configuration.
type HAProxy struct {
	Ports    map[string]int // of each listener, by name
	Replaced []string       // what was changed in the user's file
	program  *Program
	c        *Cluster
}

// Lines of a configuration that depend on the site.
var (
	listenLine   = regexp.MustCompile(`^listen\s+(\S+)`)
	bindLine     = regexp.MustCompile(`^(\s*bind\s+)\*:(\d+)(.*)$`)
	serverLine   = regexp.MustCompile(`^(\s*server\s+\S+\s+)(\S+):(\d+)(\s.*?\bport\s+)(\d+)(.*)$`)
	statsAddress = regexp.MustCompile(`((?:stats socket|connect addr) [\d.]+:)5002`) // in the file of tanistctl
	caFileOption = regexp.MustCompile(`\bca-file\s+\S+`)
)

// StartHAProxy runs Debian's HAProxy with a user's configuration. Only the listening ports, the
// servers' addresses and the CA file are replaced. The i-th server of each listener becomes node i.
// keep selects the listeners to keep, and nil keeps all.
func (c *Cluster) StartHAProxy(ctx context.Context, config string, keep func(listener string) bool) (*HAProxy, error) {
	if _, err := exec.LookPath("haproxy"); err != nil {
		return nil, &MissingError{Program: "haproxy", Hint: "install haproxy"}
	}
	h := &HAProxy{Ports: map[string]int{}, c: c}
	text, err := h.adaptConfig(config, keep)
	if err != nil {
		return nil, err
	}
	file, err := c.WriteFile("haproxy.cfg", text)
	if err != nil {
		return nil, err
	}
	if out, code, err := c.Run(ctx, "haproxy", "-c", "-f", file); err != nil || code != 0 {
		return nil, fmt.Errorf("check the HAProxy configuration: exit %d, %v\n%s\n%s", code, err, out, text)
	}
	c.spawnCount++
	name := fmt.Sprint("haproxy-", c.spawnCount)
	if h.program, err = c.StartProgram(name, "haproxy", "-W", "-db", "-f", file); err != nil {
		return nil, err
	}
	return h, poll(ctx, 20*time.Millisecond, "HAProxy", func() (bool, string) {
		if !h.program.Running() {
			return false, "it has ended: " + h.program.Log()
		}
		for name, port := range h.Ports {
			conn, err := c.Dial(ctx, "tcp", hostPort(c.Address, port))
			if err != nil {
				return false, name + ": " + err.Error()
			}
			_ = conn.Close()
		}
		return true, ""
	})
}

// Reload does what systemctl reload does, and waits until the old process has stopped listening.
func (h *HAProxy) Reload(ctx context.Context) error {
	before := len(h.program.Log())
	if err := h.program.Signal(syscall.SIGUSR2); err != nil {
		return err
	}
	return poll(ctx, 20*time.Millisecond, "the reload of HAProxy", func() (bool, string) {
		log := h.program.Log()[before:]
		return strings.Contains(log, " stopped (cumulated"), log
	})
}

// adaptConfig rewrites a user's configuration for this cluster.
func (h *HAProxy) adaptConfig(config string, keep func(string) bool) (string, error) {
	var out []string
	listener, server, skip := "", 0, false
	for line := range strings.Lines(config) {
		line = strings.TrimRight(line, "\n")
		if m := listenLine.FindStringSubmatch(line); m != nil {
			listener, server = m[1], 0
			skip = keep != nil && !keep(listener)
		}
		if skip {
			continue
		}
		switch m := serverLine.FindStringSubmatch(line); {
		case m != nil && server < len(h.c.Nodes):
			n := h.c.Nodes[server]
			server++
			line = m[1] + net.JoinHostPort(n.Host, strconv.Itoa(n.PGPort)) + m[4] + strconv.Itoa(n.RESTPort) + m[6]
			h.recordReplacement("%s: server %s:%s check port %s", listener, m[2], m[3], m[5])
			if caFileOption.MatchString(line) {
				line = caFileOption.ReplaceAllString(line, "ca-file "+h.c.Authority.CA())
				h.recordReplacement("%s: ca-file", listener)
			}
		case bindLine.MatchString(line):
			port, err := h.c.FreePort()
			if err != nil {
				return "", err
			}
			h.Ports[listener] = port
			m := bindLine.FindStringSubmatch(line)
			line = m[1] + hostPort(h.c.Address, port) + m[3]
			h.recordReplacement("%s: bind *:%s", listener, m[2])
		}
		out = append(out, line)
	}
	return statsAddress.ReplaceAllString(strings.Join(out, "\n")+"\n", fmt.Sprint("${1}", h.Ports["targets"])), nil
}

func (h *HAProxy) recordReplacement(format string, args ...any) {
	h.Replaced = append(h.Replaced, fmt.Sprintf(format, args...))
}

// WaitServers waits until exactly up servers of a listener are up. Right after its start, HAProxy
// considers all servers up until their checks fail. The configuration needs a listener named stats
// that serves the statistics at /.
func (h *HAProxy) WaitServers(ctx context.Context, listener string, up int) error {
	return poll(ctx, 200*time.Millisecond, fmt.Sprintf("%d servers of %s", up, listener), func() (bool, string) {
		count, err := h.countServersUp(ctx, listener)
		return err == nil && count == up, fmt.Sprintf("%d, %v", count, err)
	})
}

// countServersUp reads the CSV statistics. Column 1 is the proxy name, column 2 the server name,
// and column 18 the status.
func (h *HAProxy) countServersUp(ctx context.Context, listener string) (int, error) {
	url := "http://" + hostPort(h.c.Address, h.Ports["stats"]) + "/;csv"
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	res, err := h.c.http.Do(req)
	if err != nil {
		return 0, err
	}
	defer res.Body.Close()
	reader := csv.NewReader(res.Body)
	reader.FieldsPerRecord = -1
	lines, err := reader.ReadAll()
	if err != nil {
		return 0, fmt.Errorf("read HAProxy's statistics: %w", err)
	}
	up := 0
	for _, f := range lines {
		isServer := len(f) > 17 && f[0] == listener && f[1] != "FRONTEND" && f[1] != "BACKEND"
		if isServer && strings.HasPrefix(f[17], "UP") {
			up++
		}
	}
	return up, nil
}
