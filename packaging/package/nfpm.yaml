# The deb and the rpm. `make dist` runs nFPM in a copy of this folder, to which it has added `usr` and the changelogs.
# Nothing is installed in /etc/patroni, which Patroni's packages own, or in /var.
name: tanist
version: ${VERSION}
release: "1"
arch: ${ARCH}
maintainer: ${MAINTAINER}
section: database
priority: optional
homepage: https://github.com/tanist-ha/tanist
license: Apache-2.0
description: |-
  high availability for PostgreSQL
  An agent beside each server keeps exactly one writable primary per cluster,
  through etcd, Consul, ZooKeeper, Kubernetes, or an etcd inside the agents.
  Configuration,
  REST API and commands are those of Patroni.

contents:
  - {src: usr/bin/*, dst: /usr/bin/}
  - {src: usr/lib/systemd/system/*, dst: /usr/lib/systemd/system/}
  - {src: usr/share/man/man1/*, dst: /usr/share/man/man1/}
  - {src: usr/share/bash-completion/completions/*, dst: /usr/share/bash-completion/completions/}
  - {src: usr/share/fish/vendor_completions.d/*, dst: /usr/share/fish/vendor_completions.d/}
  - {src: usr/share/tanist, dst: /usr/share/tanist, type: tree}
  - {src: usr/share/doc/tanist, dst: /usr/share/doc/tanist, type: tree}
  - {src: needrestart.conf, dst: /etc/needrestart/conf.d/tanist.conf, type: config|noreplace}

  - {packager: deb, src: usr/share/zsh/site-functions/*, dst: /usr/share/zsh/vendor-completions/}
  - {packager: deb, src: changelog.*, dst: /usr/share/doc/tanist/}
  - {packager: deb, src: copyright, dst: /usr/share/doc/tanist/copyright}
  - {packager: deb, src: lintian-overrides, dst: /usr/share/lintian/overrides/tanist}

  - {packager: rpm, src: usr/share/zsh/site-functions/*, dst: /usr/share/zsh/site-functions/}
  - {packager: rpm, src: LICENSE, dst: /usr/share/licenses/tanist/LICENSE, type: license}
  - {packager: rpm, dst: /usr/share/licenses/tanist, type: dir}

scripts:
  postinstall: postinstall
  preremove: preremove
  postremove: postremove

overrides:
  deb:
    # Not more than suggested: installing Debian's PostgreSQL makes a cluster and starts it.
    suggests: [postgresql]

rpm:
  buildhost: localhost
