// Command packaging makes the files of a release: packages, archives, SBOMs and their checksums.
// Run it as `make dist`, in the root of the module, on Linux. The same commit and the same version
// of Go give the same bytes. scripts/sign-dist signs them afterwards.
package main

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"go/version"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// platform is GOOS/GOARCH.
type platform string

var platforms = []platform{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64", "windows/amd64"}

func (p platform) os() string   { return strings.Split(string(p), "/")[0] }
func (p platform) arch() string { return strings.Split(string(p), "/")[1] }

// programs returns the commands that run on the platform.
func (p platform) programs() []string {
	if p.os() == "linux" {
		return []string{"tanist", "tanistctl"}
	}
	return []string{"tanistctl"}
}

// builder makes one release.
type builder struct {
	release
	nfpm string // the program
	out  string // the folder of the results
	work string // a temporary folder
}

func main() {
	out := flag.String("o", "out/dist", "the `folder` to make")
	nfpm := flag.String("nfpm", "bin/nfpm", "nFPM's `program`")
	name := flag.String("version", "", "the `version`, instead of the one that git implies")
	only := flag.String("only", "", "build for this `platform` alone, such as linux/amd64")
	forSigning := flag.Bool("for-signing", false, "refuse an older Go than the toolchain of go.mod")
	flag.Parse()
	if err := run(*out, *nfpm, *name, platform(*only), *forSigning); err != nil {
		fmt.Fprintln(os.Stderr, "make dist:", err)
		os.Exit(1)
	}
}

func run(out, nfpm, name string, only platform, forSigning bool) (err error) {
	wanted := platforms
	switch {
	case runtime.GOOS != "linux":
		return errors.New("it needs Linux, as the agent prints its own manual page")
	case slices.Contains(platforms, only):
		wanted = []platform{only}
	case only != "":
		return fmt.Errorf("there is no platform %s, only %v", only, platforms)
	}
	if err := checkToolchain(runtime.Version(), "go.mod"); err != nil {
		if forSigning {
			return err
		}
		fmt.Fprintln(os.Stderr, "warning:", err)
	}
	b := builder{}
	if b.release, err = findRelease(name); err != nil {
		return err
	}
	if b.nfpm, err = filepath.Abs(nfpm); err != nil {
		return err
	}
	if b.out, err = filepath.Abs(out); err != nil {
		return err
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(out), 0o777), os.Mkdir(out, 0o777)); err != nil {
		return err
	}
	if b.work, err = os.MkdirTemp("", "tanist-dist-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.work)
	for _, p := range wanted {
		fmt.Printf("%s for %s\n", b.version, p)
		if err := b.build(p); err != nil {
			return fmt.Errorf("%s: %w", p, err)
		}
	}
	if wanted[0].os() == "linux" {
		if err := b.writePatroniPackages(); err != nil {
			return err
		}
	}
	return b.writeChecksums()
}

var toolchainLine = regexp.MustCompile(`(?m)^toolchain (\S+)`)

// checkToolchain reports an older Go than go.mod names, as its library has known vulnerabilities.
// The go command fetches the named one by itself, but not with GOTOOLCHAIN=local.
func checkToolchain(running, goMod string) error {
	text, err := os.ReadFile(goMod)
	if err != nil {
		return fmt.Errorf("read the toolchain: %w", err)
	}
	named := toolchainLine.FindStringSubmatch(string(text))
	if named == nil {
		return fmt.Errorf("%s names no toolchain", goMod)
	}
	if running, _, _ = strings.Cut(running, " "); version.Compare(running, named[1]) < 0 {
		return fmt.Errorf("%s may lack security fixes, so a signed release needs %s or later (hint: GOTOOLCHAIN=auto)",
			running, named[1])
	}
	return nil
}

// build makes all files of one platform.
func (b *builder) build(p platform) error {
	files, err := b.contents(p)
	if err != nil {
		return err
	}
	name := strings.Join([]string{p.programs()[0], b.version, p.os(), p.arch()}, "_")
	if err := b.writeSBOM(name, files); err != nil {
		return err
	}
	if err := b.writeArchive(name, p, files); err != nil || p.os() != "linux" {
		return err
	}
	return b.writePackages(p, files)
}

// compile builds the programs of a platform, and returns their folder. A second call finds them up
// to date.
func (b *builder) compile(p platform) (string, error) {
	dir := filepath.Join(b.work, "programs", string(p)) + "/"
	args := []string{"build", "-o", dir, "-ldflags=-s -w -X " + module + "/internal/version.build=" + b.version}
	_, err := output(goCommand(p, args...))
	return dir, err
}

// goCommand runs go on the programs of a platform, whatever the user's own settings are. The
// flags are those of the Makefile, so that both share the build cache.
func goCommand(p platform, args ...string) *exec.Cmd {
	for _, program := range p.programs() {
		args = append(args, "./cmd/"+program)
	}
	cmd := exec.Command("go", args...) // `go run` puts its own toolchain first in PATH
	cmd.Env = append(os.Environ(), "GOOS="+p.os(), "GOARCH="+p.arch(), "GOAMD64=v1", "GOARM64=v8.0", "CGO_ENABLED=0",
		"GOFLAGS=-buildvcs=false -trimpath -gcflags=all=-dwarf=false", "GOWORK=off", "GOEXPERIMENT=", "GOFIPS140=off")
	return cmd
}

// output runs a command and returns what it prints. An error has what it printed to stderr.
func output(cmd *exec.Cmd) ([]byte, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", strings.Join(cmd.Args, " "), err, strings.TrimSpace(stderr.String()))
	}
	return out, nil
}

// writeChecksums writes SHA256SUMS. It comes last, so a folder without it is unfinished.
func (b *builder) writeChecksums() error {
	entries, err := os.ReadDir(b.out)
	if err != nil {
		return err
	}
	var sums []byte
	for _, e := range entries {
		data, err := os.ReadFile(filepath.Join(b.out, e.Name()))
		if err != nil {
			return err
		}
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(data), e.Name())
	}
	fmt.Printf("in %s, built by %s:\n%s", b.out, runtime.Version(), sums)
	return os.WriteFile(filepath.Join(b.out, "SHA256SUMS"), sums, 0o666)
}
