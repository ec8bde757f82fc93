# `make run` starts a demo cluster, `make install` installs clusd, and `make test` runs the tests
# that need only Go. `make help` lists all targets.

SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

VERSION := $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)
LDFLAGS := -X main.version=$(VERSION)

# Each combination of these settings compiles all dependencies anew, which takes five minutes of
# CPU time. So they are the same for the programs, the linter, the tests and what the tests build.
export CGO_ENABLED := 0
export GOFLAGS := $(filter-out -trimpath,$(shell go env GOFLAGS)) -trimpath

# `make vet` makes the checks that go test would repeat. Fewer garbage collections save a fifth of
# the compiler's time.
GO_TEST := GOGC=300 go test -vet=off

# Tools that are not part of the module are pinned here.
LINT_VERSION := 2.15.0
VULN_VERSION := v1.1.4
LINT := .cache/bin/golangci-lint-$(LINT_VERSION)

AZURITE_VERSION := 3.35.0
SEAWEEDFS_VERSION := 4.18

NFPM_VERSION := 2.43.0
APIDIFF_VERSION := v0.0.0-20261211212107-2c960c75c82f
APIDIFF := .cache/bin/apidiff-$(APIDIFF_VERSION)

# The previous release. conformance/compat names the same commit.
RELEASE := fc78f50

# The source of the web console.
WEB := internal/console/web

PREFIX ?= /usr/local
# The architectures and formats that `make package` builds.
ARCH := amd64 arm64
FORMATS := deb rpm
# The version of the packages, from the last tag. Without a tag it is 0.0.0 plus the commit.
DEB_VERSION ?= $(shell git describe --tags --match 'v[0-9]*' 2>/dev/null | sed 's/^v//; s/-/+/' | grep . || echo 0.0.0+$$(git rev-list --count HEAD).$$(git rev-parse --short HEAD))

# The Debian 12 packages that the system tests need.
DEBS := gcc libc6-dev systemd git ca-certificates chromium samba-testsuite smbclient tshark wireshark-common \
	python3-impacket libhivex-bin nftables iproute2 curl tmux e2fsprogs mount util-linux etcd-server bind9 nginx \
	resource-agents net-tools procps kmod iputils-ping bridge-utils iptables bind9-host ldap-utils netcat-openbsd \
	samba libnss-wrapper btrfs-progs apache2 rsync isc-dhcp-server rsyslog squid proftpd-core vblade fio slapd \
	krb5-kdc krb5-admin-server krb5-user samba-ad-provision samba-dsdb-modules samba-vfs-modules python3-samba faketime \
	podman runc libvirt-daemon libvirt-clients nfs-kernel-server python3-grpcio python3-protobuf protobuf-compiler \
	age etcd-client libregf-utils restic zstd python3-winrm python3-requests-ntlm python3-requests-kerberos \
	postgresql redis-server libxml2-utils \
	python3-gssapi gss-ntlmssp wsl spin fence-agents ipmitool openipmi prometheus

# The Debian 12 packages that `make test-vm` needs.
VM_DEBS := qemu-system-x86 qemu-utils debootstrap e2fsprogs util-linux xz-utils faketime

# packages-with lists the packages that have a test file which matches the pattern $1.
# sources-with does the same for the other Go files.
grep-packages = $(sort $(shell grep -rlE $2 --exclude-dir=.cache --exclude-dir=node_modules '$1' . | sed -E 's,^\.(.*)/.*,clusd\1,'))
packages-with = $(call grep-packages,$1,--include='*_test.go')
sources-with = $(call grep-packages,$1,--include='*.go' --exclude='*_test.go')

# The packages of the product that start goroutines or synchronize: `make race`. The tests of
# cmd/clusd are left out, because they run a separate process.
CONCURRENT := ^\s*go |\.Go\(|sync\.|atomic\.|AfterFunc
RACE = $(filter-out clusd/conformance/% clusd/cmd/clusd,$(call sources-with,$(CONCURRENT)))
# All packages except the suites that have a target of their own: `make counts`.
COUNTS = $(shell go list ./... | grep -v -E '/conformance/(backup|bench|clients|compat|console|databases|faults|management|realms|rpcfuzz|resources|vm|witness)')
# Those of COUNTS that start no resource hosts: `make unit`.
UNIT = $(filter-out clusd/resmon clusd/resmon/types/% clusd/failover/engine,$(COUNTS))

# The tiers divide COUNTS in three. The tests of ROOTED depend on root, and only `make test-system`
# runs them. In MIXED some tests need root or another program: `make test` runs these packages with
# -short, and `make test-system` runs them in full. `make test` runs PLAIN in full.
ROOTED = clusd/resmon $(call packages-with,(typetest|nodes)\.Main)
NEEDS_SYSTEM := skip\.Unless|Gete?uid|LookPath|Cgroup
MIXED = $(filter-out $(ROOTED),$(filter $(call packages-with,$(NEEDS_SYSTEM)),$(COUNTS)))
PLAIN = $(filter-out $(ROOTED) $(MIXED),$(COUNTS))

# Tests that check the output of separate processes, in which the race detector would find nothing.
PROCESSES := ^Test(Scripts|Document.*|Tshark.*|Mutants)$$

# Tests of large data or of many crash points. The race detector makes each take up to minutes, so
# `make test-system` runs them only without it. `make race` runs them with it.
LARGE := BackupOfExtremeRegistry Batches BatchOfLargeValues CallsDoNotGrow CatalogFollowsChanges Compaction CrashLoop \
	CrashPointsOfRestore CrashPointsOfThree DamagedTable DeniedCallsStayFew DependencyDepth DynamicVotes ErrorCodes \
	ErrorCodesOfPairs Growth ImportRefuses Listings LongerLeases MemTableDamage Model OldValuesAreBounded Scale Scrub \
	ShortenMerges TopologyAtItsLimits VolatileBounds
LARGE_TESTS := Test($(shell echo $(LARGE) | tr ' ' '|'))
RACE_TEST = CGO_ENABLED=1 $(GO_TEST) -race -short -p 3 -timeout 25m -skip '$(PROCESSES)$(if $(IN_TEST),|^$(LARGE_TESTS)$$)'

# The tests of conformance/clients that `make test-system` runs against a node without the race
# detector. The last three repeat the calls of TestSuite.
UNRACED_CLIENTS := $(PROCESSES)|^Test(Nodes|SmbtortureClusAPI|SuiteOverLossyUDP)$$

# The packages that `make test-system` runs in full under the race detector, and so need not run
# again without it.
FEWER := testing\.Short\(\)|^//go:build !race|^func (Test(Scripts|Document|Tshark|Mutants)|$(LARGE_TESTS)\()
RACED = $(filter-out $(call packages-with,$(FEWER)),$(RACE))

# The prerequisites of a system test. `make test-system` sets IN_TEST and has made them already.
READY = $(if $(IN_TEST),,build deps)

TIME ?= 10s
FUZZ ?= ^Fuzz
BENCH ?= .
ARGS ?=
PKG ?= ./...
CASE ?=

##@ Build and install

build: ## compile the programs into bin/
	go build -ldflags '$(LDFLAGS)' -o bin/ ./cmd/...

run: build ## start a temporary cluster and print how to connect (ARGS="--cluster DEMO")
	@bin/clusd dev $(ARGS)

install: generated ## install the programs, the systemd unit, documentation and shell completion (PREFIX, DESTDIR)
	@packaging/install '$(DESTDIR)' '$(PREFIX)'

package: generated ## build packages in dist/ (ARCH="amd64 arm64", FORMATS="deb rpm")
	@mkdir -p dist
	@sed 's|/usr/local/bin/|/usr/bin/|' cmd/clusd/clusd.service > packaging/build/clusd.service
	@for arch in $(ARCH); do \
		GOOS=linux GOARCH=$$arch go build -ldflags '$(LDFLAGS)' -o packaging/build/bin/ ./cmd/clusd ./cmd/clusctl; \
		for format in $(FORMATS); do \
			version='$(DEB_VERSION)'; [ $$format = deb ] || version=$${version//-/.}; \
			ARCH=$$arch VERSION=$$version go run github.com/goreleaser/nfpm/v2/cmd/nfpm@v$(NFPM_VERSION) package -p $$format -f packaging/nfpm.yaml -t dist/; \
		done; \
	done

# The manual pages and shell completions, which the programs generate.
generated: build
	@rm -rf packaging/build && mkdir -p packaging/build/completion
	@bin/clusctl man packaging/build/man && bin/clusd man | go run github.com/cpuguy83/go-md2man/v2 > packaging/build/man/clusd.1
	@for shell in bash zsh fish; do bin/clusctl completion $$shell > packaging/build/completion/$$shell; done

cross: ## build clusctl for Windows and macOS in dist/
	@for target in windows/amd64 darwin/amd64 darwin/arm64; do \
		GOOS=$${target%/*} GOARCH=$${target#*/} go build -ldflags '$(LDFLAGS)' -o dist/$${target/\//-}/ ./cmd/clusctl; \
	done

# Checks that `make cross` would compile. Without optimization that takes half the time.
other-systems:
	@for system in windows darwin; do GOGC=300 GOOS=$$system go build -gcflags='all=-N -l -dwarf=false' -o /dev/null ./cmd/clusctl; done

session: build ## record a failover on three nodes in docs/session.svg
	@go run ./conformance/session -bin bin -out docs/session.svg

##@ Test

test: ## lint, vet and the tests that need only Go; needs no root and installs no system package
	@start=$$SECONDS; mkdir -p .cache/test; \
	$(MAKE) -j1 step-lint step-vet step-other-systems step-portable; \
	echo "== make test: all passed, $$((SECONDS - start)) s"

test-system: ## the race detector, real clients, faults and upgrades (root; installs Debian packages)
	@[ "$$(id -u)" = 0 ] || { echo "make test-system needs root, on a machine that you can discard afterwards" >&2; exit 1; }
	@start=$$SECONDS; mkdir -p .cache/test; \
	$(MAKE) -j2 step-faults step-resources step-console-test; \
	echo "== make test-system: all passed, $$((SECONDS - start)) s"

# The order of the steps of `make test-system`, which runs two at a time. The steps that load the
# CPUs come first. Those with short leases come last, because a node that gets no CPU loses its lease.
step-witness-tools: step-deps
step-race-compile: step-build
step-race-clients: step-race-compile
step-counts step-race-clients: step-build step-deps
step-counts: step-witness-tools
step-race-packages: step-counts
step-clients: step-race-clients
step-realms: step-clients
step-management: step-realms
step-console-check: step-management
step-apidiff: step-console-check
step-compat: step-apidiff
step-backup: step-compat
step-witness: step-backup
step-databases: step-race-packages step-witness
step-faults step-resources step-console-test: step-databases

# A step writes its output to .cache/test, and prints it in one piece when it ends.
step-%:
	@echo "== make $*"; t=$$SECONDS; end=ok; \
	$(MAKE) $* IN_TEST=1 > .cache/test/$* 2>&1 || end=FAILED; \
	cat .cache/test/$*; echo "== make $*: $$end, $$((SECONDS - t)) s"; [ $$end = ok ]

test-vm: ## test watchdogs, self-fencing, SCSI reservations, LVM and NFS in QEMU guests (root; CASE=regexp)
	@$(MAKE) deps DEBS='$(VM_DEBS)'
	@$(MAKE) package ARCH=amd64 FORMATS=deb DEB_VERSION=0.0.0+vm
	@conformance/vm/build-image .cache/vm dist/clusd_0.0.0+vm_amd64.deb
	@VM_IMAGE=$(CURDIR)/.cache/vm go test -v -count=1 -timeout 2h -run 'TestGuests/($(CASE))' ./conformance/vm

package-test: ## install, start, upgrade and purge the package in a fresh Debian root (root, debootstrap)
	@arch=$$(go env GOARCH); \
	for version in 0.1.0 0.2.0; do $(MAKE) package ARCH=$$arch FORMATS=deb DEB_VERSION=$$version; done; \
	packaging/test dist/clusd_0.1.0_$$arch.deb dist/clusd_0.2.0_$$arch.deb

portable: ## the tests of `make test`, without lint, vet and the cross builds
	@$(GO_TEST) -timeout 12m $(PLAIN)
	@$(GO_TEST) -short -timeout 12m $(MIXED)

# Database tests wait for the disk, so more packages run at once than there are CPUs.
unit: ## a quick subset of `make test`
	@$(GO_TEST) -short -p 3 $(UNIT)

counts: ## the tests of all packages without -short and without the race detector
	@$(GO_TEST) -timeout 25m $(filter-out $(if $(IN_TEST),$(RACED) $(PLAIN)),$(COUNTS))

race: race-packages race-clients ## run the concurrent packages, and a node with real clients, under the race detector

# detect runs on one CPU. In Go 1.26 the timers of a synctest bubble share one context of the race
# detector, which crashes when two threads run timers at once.
race-packages: deps
	@$(RACE_TEST) $(filter-out clusd/failover/detect,$(RACE))
	@$(RACE_TEST) -cpu 1 ./failover/detect

# Fills the build cache while the Debian packages are installed. The race detector needs gcc.
race-compile:
	@if command -v gcc > /dev/null; then CGO_ENABLED=1 GOGC=300 go build -race -o /dev/null ./cmd/clusd; fi

race-clients: deps
	@CGO_ENABLED=1 GOGC=300 go build -race -o .cache/race/clusd ./cmd/clusd
	@CLUSD_BIN=$(CURDIR)/.cache/race/clusd go test -vet=off -count=1 -timeout 25m -skip '$(if $(IN_TEST),$(UNRACED_CLIENTS),$(PROCESSES))' ./conformance/clients

# The tests detect hangs with their own timeouts, so -timeout can be generous for slow machines.

# In `make test-system`, race-clients has already run the tests outside UNRACED_CLIENTS.
clients: $(READY) ## real clients against bin/clusd: rpcclient, smbtorture, impacket, go-msrpc, tshark
	@go test -vet=off -count=1 -timeout 15m -tags wire ./msrpc
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -vet=off -count=1 -timeout 40m $(if $(IN_TEST),-run '$(UNRACED_CLIENTS)') ./conformance/clients
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -vet=off -count=1 -timeout 40m ./conformance/rpcfuzz
	@go run ./conformance/session -bin bin -out /dev/null

smbtorture: build deps ## run Samba's clusapi tests with NTLM, SPNEGO, NDR and NDR64, and count the passes
	@SMBTORTURE=all CLUSD_BIN=$(CURDIR)/bin/clusd go test -v -count=1 -timeout 15m -run '^TestSmbtortureClusAPI$$' ./conformance/clients | grep -E 'passed,|FAIL|^ok'

faults: $(READY) ## kill, cut off and starve nodes under load, and check what clients saw (root)
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -vet=off -count=1 -timeout 40m ./conformance/faults/...

resources: $(READY) ## test addresses, DNS names, disks and services on three nodes (root)
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -vet=off -count=1 -timeout 40m ./conformance/resources/...

databases: $(READY) ## fail over PostgreSQL, Redis and Stateful on three nodes, under writing clients (root)
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -vet=off -count=1 -timeout 20m ./conformance/databases

realms: $(READY) ## test Kerberos with an MIT KDC and a Samba domain controller (root)
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -vet=off -count=1 -timeout 15m ./conformance/realms

management: $(READY) ## test WS-Management, DCOM, WMI and SMB with impacket, go-msrpc, pywinrm and Samba's clients (root)
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -vet=off -count=1 -timeout 20m ./conformance/management

console-test: $(READY) console-deps ## drive the web console with headless Chromium on three nodes (root, Node.js)
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -vet=off -count=1 -timeout 20m ./conformance/console

console-check: console-deps ## check the console's types, and that its embedded files match the source (Node.js)
	@npm --prefix $(WEB) run --silent check

backup: $(READY) ## back up, freeze and restore real nodes, also with restic, age and hivex (root)
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -vet=off -count=1 -timeout 20m ./conformance/backup

witness: $(READY) $(if $(IN_TEST),,witness-tools) ## fail two nodes with each kind of witness: directory, SMB, disk, Azure and S3 (root)
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -vet=off -count=1 -timeout 40m ./conformance/witness

compat: $(READY) ## open the data of the previous release, and upgrade a running cluster from it (root)
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -vet=off -count=1 -timeout 20m -v ./conformance/compat

apidiff: $(APIDIFF) ## fail if the exported Go API is incompatible with the previous release
	@conformance/compat/apidiff $(CURDIR)/$(APIDIFF) $(RELEASE)

$(APIDIFF):
	@GOBIN=$(CURDIR)/.cache/bin go install golang.org/x/exp/cmd/apidiff@$(APIDIFF_VERSION)
	@mv .cache/bin/apidiff $@

fuzz-rpc: build ## call every method on three nodes with random arguments for TIME (30m) (root, or a free port 135)
	@RPC_FUZZ=$(if $(filter file,$(origin TIME)),30m,$(TIME)) CLUSD_BIN=$(CURDIR)/bin/clusd go test -vet=off -count=1 -timeout 12h -run '^TestFuzzRPC$$' ./conformance/rpcfuzz

vuln: ## check the dependencies for known vulnerabilities, if the govulncheck database is reachable
	@if [[ "$$(go run golang.org/x/vuln/cmd/govulncheck@$(VULN_VERSION) -version)" == *'DB updated'* ]]; then \
		go run golang.org/x/vuln/cmd/govulncheck@$(VULN_VERSION) ./...; \
	else \
		echo "make vuln: skipped, the database of govulncheck cannot be reached"; \
	fi

conformance: build deps ## list the methods, run the conformance suite and regenerate docs/conformance.md
	@bin/clusd coverage
	@UPDATE=1 CLUSD_BIN=$(CURDIR)/bin/clusd go test -vet=off -count=1 -timeout 15m -v -run 'TestSuite$$|TestNodes$$' ./conformance/clients | grep -v -e ' INF ' -e ' WRN '

mutants: deps ## inject bugs into the server, and list the conformance case that detects each
	@MUTANTS=all go test -vet=off -count=1 -timeout 15m -v -run '^TestMutants$$' ./conformance/clients

fuzz: ## run each fuzz target for TIME (10s)
	@for pkg in $$(go list ./...); do \
		for f in $$(go test -list '$(FUZZ)' $$pkg | grep '^Fuzz' || true); do \
			echo "== $$pkg $$f"; \
			go test -run '^$$' -fuzz "^$$f\$$" -fuzztime $(TIME) -fuzzminimizetime 2s $$pkg; \
		done; \
	done

bench: build ## run all benchmarks (BENCH=regexp) and the load generator
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -run '^$$' -bench '$(BENCH)' -benchmem -timeout 1h ./...
	@nice -n -10 go run ./conformance/loadgen -bin bin/clusd # at clusd's priority, or clusd would starve it

bench-failover: build ## measure how long a group is down when its node is killed, cut off or drained (root)
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -run '^$$' -bench 'BenchmarkFailover$$' -benchtime 1x -timeout 30m -v ./conformance/bench

bench-console: build console-deps ## measure the console's first page and updates with 1,000 groups (root, Node.js)
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -run '^$$' -bench . -benchtime 20x -timeout 30m ./conformance/console

soak: build deps ## run the long tests for hours, or each for FOR=2m; the log is .cache/soak.log (root)
	@mkdir -p .cache
	@SOAK=$(or $(FOR),1) CLUSD_BIN=$(CURDIR)/bin/clusd go test -v -count=1 -p 1 -timeout 24h $(PKG) > .cache/soak.log 2>&1; status=$$?; \
		grep -E '^(=== RUN|--- |ok|FAIL|panic)|soak: ' .cache/soak.log | grep -B1 -E '^(ok|FAIL|panic|--- FAIL)|soak: ' | grep -v -e '^--$$' -e '--- PASS'; exit $$status

cover: ## write the statement coverage to .cache/cover.html
	@mkdir -p .cache
	@go test -coverprofile .cache/cover.out -coverpkg ./... $(UNIT)
	@go tool cover -html .cache/cover.out -o .cache/cover.html
	@go tool cover -func .cache/cover.out | tail -1

##@ Develop

lint: $(LINT) ## run golangci-lint, which also checks the import order
	@$(LINT) config verify
	@GOGC=200 $(LINT) run ./...

console: console-deps ## rebuild the embedded files of the web console from its source (Node.js)
	@for script in format types build; do npm --prefix $(WEB) run --silent $$script; done

console-deps: $(WEB)/node_modules/.package-lock.json

$(WEB)/node_modules/.package-lock.json: $(WEB)/package-lock.json
	@command -v npm > /dev/null || { echo "the console's source needs Node.js 20 or later, with npm" >&2; exit 1; }
	@npm --prefix $(WEB) ci --ignore-scripts --no-audit --no-fund

vet: ## run go vet
	@GOGC=300 go vet ./...

fix: $(LINT) ## format the code and apply the linters' fixes
	@$(LINT) fmt ./...
	@$(LINT) run --fix ./...

# golangci-lint is compiled only if this version is not on PATH.
$(LINT):
	@mkdir -p $(@D)
	@if golangci-lint version 2>/dev/null | grep -q 'version $(LINT_VERSION) '; then \
		ln -sf "$$(command -v golangci-lint)" $@; \
	else \
		echo "installing golangci-lint $(LINT_VERSION)"; \
		install() { GOGC=300 GOBIN=$(CURDIR)/.cache/bin go install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v$(LINT_VERSION); }; \
		install || install; \
		mv .cache/bin/golangci-lint $@; \
	fi

deps: ## install the Debian packages of the system tests; without root, list the missing ones
	@missing=$$(comm -23 <(printf '%s\n' $(DEBS) | sort) \
		<(dpkg-query -W -f '$${Package} $${Status}\n' $(DEBS) 2>/dev/null | sed -n 's/ install ok installed$$//p' | sort) | tr '\n' ' '); \
	if [ -z "$$missing" ]; then exit 0; fi; \
	if [ "$$(id -u)" = 0 ]; then \
		echo "installing $$missing"; \
		install() { \
			apt-get -o Acquire::Retries=5 update -q && \
			DEBIAN_FRONTEND=noninteractive apt-get -o Acquire::Retries=5 install -y -q --no-install-recommends $$missing; \
		}; \
		install || install; \
	else \
		echo "missing Debian packages; as root: apt-get install -y $$missing" >&2; exit 1; \
	fi

# The directory has an empty file for each version that is completely installed.
witness-tools: ## install Azurite (npm) and SeaweedFS (micromamba) in .cache, for the tests of cloud witnesses
	@mkdir -p .cache/witness; cd .cache/witness; \
	install() { \
		if [ -e $$1-$$2 ]; then return; fi; \
		if ! command -v $$3 > /dev/null; then echo "$$3 is not installed, so the tests with $$1 will skip"; return; fi; \
		echo "installing $$1 $$2"; rm -rf $$1 $$1-*; "$${@:3}" || { rm -rf $$1; "$${@:3}"; }; touch $$1-$$2; \
	}; \
	install azurite $(AZURITE_VERSION) npm install --prefix azurite --ignore-scripts --no-audit --no-fund --loglevel error azurite@$(AZURITE_VERSION); \
	install seaweedfs $(SEAWEEDFS_VERSION) micromamba create -q -y -p "$$PWD/seaweedfs" --override-channels -c conda-forge seaweedfs=$(SEAWEEDFS_VERSION)

help: ## print this list
	@awk 'BEGIN {FS = ":.*## "} \
		/^##@/ {printf "\n%s\n", substr($$0, 5)} \
		/^[a-z-]+:.*## / {printf "  make %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: apidiff backup bench bench-failover build clients compat conformance counts cover cross databases deps faults fix fuzz fuzz-rpc \
	generated help install lint management mutants other-systems package package-test portable race race-clients race-compile race-packages realms resources \
	bench-console console console-check console-deps console-test \
	run session smbtorture soak test test-system test-vm unit vet vuln witness witness-tools
