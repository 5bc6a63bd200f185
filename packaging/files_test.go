package main

import (
	"archive/zip"
	"bytes"
	"debug/buildinfo"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestChecksums(t *testing.T) {
	dir := distDir(t)
	checked := shell(t, `cd "$1"; sha256sum --check --strict SHA256SUMS | sed 's/: OK$//' | sort`, dir)
	if all := shell(t, `ls "$1" | grep -vx SHA256SUMS | sort`, dir); checked != all {
		t.Errorf("checked:\n%s\nthere are:\n%s", checked, all)
	}
}

// Each archive has programs for its platform that carry the version, and the licenses.
func TestArchives(t *testing.T) {
	dir := distDir(t)
	for _, p := range platforms {
		archive := find(t, dir, "*_"+p.os()+"_"+p.arch()+".*")
		read := func(name string) []byte {
			if p.os() != "windows" {
				return []byte(shell(t, `tar -xOf "$1" --wildcards "*/$2"`, archive, name))
			}
			z, err := zip.OpenReader(archive)
			must(t, err)
			defer z.Close()
			name = strings.Replace(name, "bin/tanistctl", "bin/tanistctl.exe", 1)
			data, err := fs.ReadFile(z, strings.TrimSuffix(filepath.Base(archive), ".zip")+"/"+name)
			must(t, err)
			return data
		}
		wantIn(t, string(read(docDir+"/THIRD-PARTY-LICENSES")), "==== go.dev", "==== github.com/jackc/pgx")
		for _, program := range p.programs() {
			data := read("bin/" + program)
			info, err := buildinfo.Read(bytes.NewReader(data))
			must(t, err)
			wantIn(t, info.String(), "GOOS="+p.os(), "GOARCH="+p.arch(), "CGO_ENABLED=0")
			if !bytes.Contains(data, []byte(versionIn(t, dir))) {
				t.Errorf("%s for %s does not have its version", program, p)
			}
		}
	}
}

func TestLintian(t *testing.T) {
	t.Log(shell(t, `lintian --allow-root --fail-on error "$1"/*.deb`, distDir(t)))
}

// installed lists what both kinds of package must have.
var installed = []string{
	"/usr/bin/tanist", "/usr/bin/tanistctl", "/usr/lib/systemd/system/tanist.service",
	"/usr/lib/systemd/system/tanist-pgbouncer.service",
	"/usr/share/man/man1/tanist.1.gz", "/usr/share/man/man1/tanistctl.1.gz",
	"/usr/share/bash-completion/completions/tanistctl", "/usr/share/fish/vendor_completions.d/tanistctl.fish",
	"/_tanistctl", "/usr/share/tanist/patroni.sample.yml", "/usr/share/tanist/schema.json",
	"/usr/share/tanist/monitoring/alerts.yml", "/usr/share/tanist/monitoring/dashboard.json",
	"/usr/share/doc/tanist/docs/install.md", "/usr/share/doc/tanist/docs/reference/install.md",
	"/etc/needrestart/conf.d/tanist.conf", "/usr/share/tanist/service-address",
}

func TestContents(t *testing.T) {
	dir := distDir(t)
	for arch, rpm := range rpmArch {
		for _, listing := range []string{
			shell(t, `dpkg --contents "$1"`, find(t, dir, "*_"+arch+".deb")),
			shell(t, `rpm --query --list --package "$1"`, find(t, dir, "*."+rpm+".rpm")),
		} {
			names := strings.Fields(listing)
			for _, want := range installed {
				if !slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, want) }) {
					t.Errorf("%s: no %s in\n%s", arch, want, listing)
				}
			}
			if strings.Contains(listing, "/etc/patroni") || strings.Contains(listing, "/var/") {
				t.Errorf("%s: a removal would touch configuration or data:\n%s", arch, listing)
			}
		}
	}
	const entry = `dpkg --contents "$1" | grep /service-address`
	wantIn(t, shell(t, entry, find(t, dir, nativeDeb)), "-rwxr-xr-x")
}

func TestManualPages(t *testing.T) {
	root := t.TempDir()
	shell(t, `dpkg --extract "$1" "$2"`, find(t, distDir(t), nativeDeb), root)
	for _, program := range []string{"tanist", "tanistctl"} {
		page := shell(t, `MANWIDTH=200 LC_ALL=C man --local-file "$1/usr/share/man/man1/$2.1.gz"`, root, program)
		help := shell(t, `"$1/usr/bin/$2" --help`, root, program)
		_, commands, _ := strings.Cut(help, "Available Commands:")
		names := regexp.MustCompile(`(?m)^  ([a-z][a-z-]+)  `).FindAllStringSubmatch(commands, -1)
		if len(names) < 4 {
			t.Fatalf("no commands in:\n%s", help)
		}
		for _, name := range names {
			if name[1] != "help" {
				wantIn(t, page, program+" "+name[1])
			}
		}
		wantIn(t, page, regexp.MustCompile(`--[a-z-]+`).FindAllString(commands, -1)...)
		const completes = `source "$1/usr/share/bash-completion/completions/$2"; complete -p "$2"`
		wantIn(t, shell(t, completes, root, program), "__start_"+program)
	}
}

func TestArm64Starts(t *testing.T) {
	dir, root := distDir(t), t.TempDir()
	shell(t, `dpkg --extract "$1" "$2"`, find(t, dir, "*_arm64.deb"), root)
	for _, program := range []string{"tanist", "tanistctl"} {
		said := shell(t, `qemu-aarch64 "$1/usr/bin/$2" --version`, root, program)
		t.Log(said)
		wantIn(t, said, versionIn(t, dir))
	}
}

// A clone in another folder, with another umask and time zone, gives the same files. The tests have
// no network. Go's cache is shared: the release workflow compares with a build without it.
func TestReproducible(t *testing.T) {
	dir, clone := distDir(t), t.TempDir()
	if strings.HasSuffix(versionIn(t, dir), ".dirty") {
		t.Fatal("commit your changes: a clone does not have them")
	}
	shell(t, `umask 077; git clone --quiet .. "$1"; cd "$1"; TZ=Asia/Seoul make dist DIST="-version $2"`,
		clone, versionIn(t, dir))
	if first, second := readFile(t, dir+"/SHA256SUMS"), readFile(t, clone+"/out/dist/SHA256SUMS"); first != second {
		t.Errorf("first:\n%ssecond:\n%s", first, second)
	}
}
