# The Debian and RPM packages. `make package` fills packaging/build and passes this file to nfpm.
name: clusd
arch: ${ARCH}
platform: linux
version: ${VERSION}
version_schema: none
section: admin
priority: optional
maintainer: clusd developers <clusd@localhost>
description: |
  failover cluster service that speaks MS-CMRP
  clusd joins machines into a failover cluster. It runs applications as
  resources in groups, and moves a group to another machine when its machine
  fails. It is managed with clusctl, over the management protocol of Windows
  failover clusters.
license: Apache-2.0
overrides:
  deb: {recommends: [chrony | time-daemon], suggests: [resource-agents, samba, tdb-tools, libnss-wrapper, winbind, libnss-winbind, drbd-utils, pgbackrest]}
  rpm: {recommends: [chrony], suggests: [resource-agents, samba, tdb-tools, nss_wrapper, samba-winbind, samba-winbind-clients, samba-winbind-modules, pgbackrest]}
rpm:
  signature:
    key_file: ${SIGNING_KEY} # unsigned if empty; NFPM_PASSPHRASE unlocks the key
contents:
  - {src: packaging/build/bin/clusd, dst: /usr/bin/clusd, file_info: {mode: 0755}}
  - {src: packaging/build/bin/clusctl, dst: /usr/bin/clusctl, file_info: {mode: 0755}}
  - {src: clusctl, dst: /usr/bin/cluster.exe, type: symlink} # graphviz owns /usr/bin/cluster
  - {src: packaging/build/clusd.service, dst: /lib/systemd/system/clusd.service, file_info: {mode: 0644}, packager: deb}
  - {src: packaging/build/clusd.service, dst: /usr/lib/systemd/system/clusd.service, file_info: {mode: 0644}, packager: rpm}
  - {src: packaging/build/man/*.1, dst: /usr/share/man/man1/, file_info: {mode: 0644}}
  - {src: packaging/build/completion/bash, dst: /usr/share/bash-completion/completions/clusctl, file_info: {mode: 0644}}
  - {src: packaging/build/completion/zsh, dst: /usr/share/zsh/vendor-completions/_clusctl, file_info: {mode: 0644}, packager: deb}
  - {src: packaging/build/completion/zsh, dst: /usr/share/zsh/site-functions/_clusctl, file_info: {mode: 0644}, packager: rpm}
  - {src: packaging/build/completion/fish, dst: /usr/share/fish/vendor_completions.d/clusctl.fish, file_info: {mode: 0644}}
  - {dst: /usr/share/doc/clusd, type: dir, file_info: {mode: 0755}}
  - {src: docs/, dst: /usr/share/doc/clusd/docs/, type: tree}
  - {src: dist/manual/, dst: /usr/share/doc/clusd/manual/, type: tree}
  - {src: README.md, dst: /usr/share/doc/clusd/README.md, file_info: {mode: 0644}}
  - {src: CONTRIBUTING.md, dst: /usr/share/doc/clusd/CONTRIBUTING.md, file_info: {mode: 0644}}
  - {src: LICENSE, dst: /usr/share/doc/clusd/copyright, file_info: {mode: 0644}}
  - {src: CHANGELOG.md, dst: /usr/share/doc/clusd/CHANGELOG.md, file_info: {mode: 0644}}
  - {src: packaging/needrestart.conf, dst: /etc/needrestart/conf.d/clusd.conf, type: config|noreplace, file_info: {mode: 0644}}
  - {src: packaging/fsfreeze-hook, dst: /etc/qemu/fsfreeze-hook.d/clusd, type: config|noreplace, file_info: {mode: 0755}, packager: deb}
  - {src: packaging/fsfreeze-hook, dst: /etc/qemu-ga/fsfreeze-hook.d/clusd, type: config|noreplace, file_info: {mode: 0755}, packager: rpm}
  - {src: packaging/windows/Test-Clusd.ps1, dst: /usr/share/clusd/windows/Test-Clusd.ps1, file_info: {mode: 0644}}
  - {src: powershell/Clusd/, dst: /usr/share/powershell/Modules/Clusd/, type: tree}
  - {src: powershell/FailoverClusters/, dst: /usr/share/powershell/Modules/FailoverClusters/, type: tree}
  - {src: packaging/monitoring/*, dst: /usr/share/clusd/monitoring/, file_info: {mode: 0644}}
  - {src: packaging/firewalld.xml, dst: /usr/lib/firewalld/services/clusd.xml, file_info: {mode: 0644}}
  - {dst: /etc/clusd, type: dir, file_info: {mode: 0755}}
  - {dst: /var/lib/clusd, type: dir, file_info: {mode: 0700}}
  # rpm removes only the directories that a package owns.
  - {dst: /usr/share/clusd, type: dir, file_info: {mode: 0755}, packager: rpm}
  - {dst: /usr/share/clusd/monitoring, type: dir, file_info: {mode: 0755}, packager: rpm}
  - {dst: /usr/share/clusd/windows, type: dir, file_info: {mode: 0755}, packager: rpm}
  - {dst: /usr/share/powershell, type: dir, file_info: {mode: 0755}, packager: rpm}
  - {dst: /usr/share/powershell/Modules, type: dir, file_info: {mode: 0755}, packager: rpm}
  - {dst: /etc/needrestart, type: dir, file_info: {mode: 0755}, packager: rpm}
  - {dst: /etc/needrestart/conf.d, type: dir, file_info: {mode: 0755}, packager: rpm}
  - {dst: /etc/qemu-ga, type: dir, file_info: {mode: 0755}, packager: rpm}
  - {dst: /etc/qemu-ga/fsfreeze-hook.d, type: dir, file_info: {mode: 0755}, packager: rpm}
scripts:
  postinstall: packaging/postinst
  preremove: packaging/prerm
  postremove: packaging/postrm
