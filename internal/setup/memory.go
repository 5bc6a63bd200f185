package setup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"math"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/pg/sizing"
	"github.com/tanist-ha/tanist/internal/setup/generate"
)

// size gives a new cluster the memory parameters for this host.
func (h *host) size(ctx context.Context, file *generate.File) {
	memory := h.memory(ctx)
	if memory < sizing.Threshold {
		return
	}
	if added := file.AddClusterParameters(sizing.For(memory)); len(added) > 0 {
		file.Notes = append(file.Notes, "sized for "+sizing.Format(memory)+" of memory: "+added.String())
	}
}

// noteUnusedMemory is for a repeated init, which keeps its file.
func (h *host) noteUnusedMemory(cfg *config.Config) {
	written := document.ClusterParameters(cfg.Bootstrap.DCS, "parameters")[sizing.SharedBuffers]
	isSame := written == sizing.For(h.Memory)[sizing.SharedBuffers] || written == "" && h.Memory < sizing.Threshold
	if h.Memory > 0 && h.fill == nil && !isSame {
		h.printf("note: --memory has no effect, because the file exists; use tanistctl edit-config to set %s",
			sizing.For(h.Memory))
	}
}

// checkMemory refuses a host whose server would not start after the clone, or be killed once its
// buffers fill. ofCluster is the shared_buffers of the dynamic configuration, or "".
func (h *host) checkMemory(ctx context.Context, file *generate.File, ofCluster string) error {
	own := file.LocalParameter(sizing.SharedBuffers)
	buffers, memory := cmp.Or(own, ofCluster), h.memory(ctx)
	needed := sizing.Needed(buffers)
	if memory == 0 || memory >= needed {
		return nil
	}
	hint := "add --no-start --memory " + sizing.Format(needed) +
		", and set postgresql.parameters.shared_buffers in this host's file"
	if own == "" {
		hint = "run on a member: tanistctl edit-config -p shared_buffers=" +
			sizing.For(memory)[sizing.SharedBuffers] + "; or, to lower it only here, " + hint
	}
	return refuse(hint, "shared_buffers is %s, which is more than half of this host's memory (%s)",
		buffers, sizing.Format(memory))
}

// memory returns how many bytes the member may use, or 0 if that is unknown.
func (h *host) memory(ctx context.Context) int64 {
	if h.Memory > 0 {
		return h.Memory
	}
	memory, err := h.measureMemory(ctx, os.DirFS("/"))
	if err != nil {
		h.printf("note: shared_buffers may not suit this host, whose memory is unknown: %v", err)
	}
	return memory
}

var memTotal = regexp.MustCompile(`MemTotal:\s*(\d+) kB`)

func (h *host) measureMemory(ctx context.Context, root fs.FS) (int64, error) {
	text, err := fs.ReadFile(root, "proc/meminfo")
	match := memTotal.FindSubmatch(text)
	if match == nil {
		return 0, cmp.Or(err, errors.New("/proc/meminfo has no MemTotal"))
	}
	total := parseLimit(string(match[1])) << 10
	if !h.IsEmbedded {
		// The limits of a login session do not apply to the service. Those of process 1 do.
		if state, _ := h.service.property(ctx, unit, "LoadState"); state == "loaded" {
			return min(total, cgroupLimit(root, "1"), h.service.memoryLimit(ctx, unit)), nil
		}
	}
	return min(total, cgroupLimit(root, "self")), nil
}

const unlimited int64 = math.MaxInt64

// parseLimit takes all but a number for no limit, such as max or infinity.
func parseLimit(text string) int64 {
	if n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64); err == nil {
		return n
	}
	return unlimited
}

// memoryLimit is the lowest limit of a unit and its slices. A stopped unit has no cgroup to read.
func (s systemd) memoryLimit(ctx context.Context, unit string) int64 {
	limit := unlimited
	for _, name := range []string{"MemoryMax", "MemoryHigh", "MemoryLimit"} {
		text, _ := s.property(ctx, unit, name) // not every systemd has all three
		limit = min(limit, parseLimit(text))
	}
	if slice, err := s.property(ctx, unit, "Slice"); err == nil && slice != "" && slice != "-.slice" {
		return min(limit, s.memoryLimit(ctx, slice))
	}
	return limit
}

// cgroupLimit is the lowest limit of a process's cgroup and its ancestors, in version 1 or 2.
func cgroupLimit(root fs.FS, pid string) int64 {
	limit := unlimited
	groups, _ := fs.ReadFile(root, "proc/"+pid+"/cgroup") // a kernel may have none
	for line := range strings.Lines(string(groups)) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3) // number, controllers, path
		if len(f) < 3 || f[1] != "" && !slices.Contains(strings.Split(f[1], ","), "memory") {
			continue
		}
		dir := path.Join("sys/fs/cgroup", f[1])
		for name := range strings.SplitSeq(f[2], "/") {
			dir = path.Join(dir, name)
			for _, file := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} {
				text, _ := fs.ReadFile(root, path.Join(dir, file)) // a container sees only some levels
				limit = min(limit, parseLimit(string(text)))
			}
		}
	}
	return limit
}
