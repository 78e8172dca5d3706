# The .deb's control data. archives.py adds the version, the architecture and the contents.
name: veil
version_schema: none
section: admin
maintainer: The Veil maintainers
license: Apache-2.0
description: |
  confidential, decentralized container orchestrator
  Organisations run containers on each other's machines, without showing their
  load and without a control plane that one of them owns.
# What Debian has comes from Debian, with its security updates. containerd.io is Docker's build of containerd and runc.
depends:
  - apparmor
  - ca-certificates
  - catatonit
  - containerd | containerd.io
  - containernetworking-plugins
  - iproute2
  - iptables
  - kmod
  - libc6 (>= 2.28)
  - libstdc++6
  - mount
  - nftables
  - runc | containerd.io
  - tzdata
  - xfsprogs
  - zlib1g
recommends:
  - gpgv            # signed commits of a GitSource
  - haproxy         # the tunnel, and web sites
  - jsonnet         # a GitSource in Jsonnet
  - openssh-client  # Git and backups over ssh
  - restic          # backups of claims
scripts:
  postinstall: files/postinst
  preremove: files/prerm
  postremove: files/postrm
deb:
  compression: zstd
