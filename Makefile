# clusd: `make run` starts a cluster to try out, `make test` checks everything.
# `make help` lists the targets.

SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

VERSION := $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)
LDFLAGS := -X main.version=$(VERSION)

# Tools that are not part of the module are pinned here.
LINT_VERSION := 2.15.0
VULN_VERSION := v1.1.4
LINT := .cache/bin/golangci-lint-$(LINT_VERSION)

NFPM_VERSION := 2.43.0
# Of the tag, such as 1.2.0; before the first one 0.0.0 and the commit.
DEB_VERSION ?= $(shell git describe --tags --match 'v[0-9]*' 2>/dev/null | sed 's/^v//; s/-/+/' | grep . || echo 0.0.0+$$(git rev-list --count HEAD).$$(git rev-parse --short HEAD))

# What the tests on the wire use, as Debian 12 packages.
DEBS := gcc libc6-dev systemd git ca-certificates samba-testsuite smbclient tshark wireshark-common \
	python3-impacket libhivex-bin nftables iproute2 curl tmux e2fsprogs mount util-linux etcd-server bind9 nginx \
	resource-agents net-tools procps kmod iputils-ping bridge-utils iptables bind9-host ldap-utils netcat-openbsd \
	samba btrfs-progs apache2 rsync isc-dhcp-server rsyslog squid proftpd-core vblade fio slapd \
	krb5-kdc krb5-admin-server krb5-user samba-ad-provision samba-dsdb-modules samba-vfs-modules python3-samba faketime \
	podman runc libvirt-daemon libvirt-clients nfs-kernel-server python3-grpcio python3-protobuf protobuf-compiler

# What `make test-vm` uses instead.
VM_DEBS := qemu-system-x86 qemu-utils debootstrap e2fsprogs util-linux xz-utils faketime

# Packages whose code is concurrent: `make race`.
RACE := ./msrpc/... ./opnums/... ./cmd/... ./clusdb/... ./resmon/... ./failover/detect/... ./failover/engine/...
# Everything but the tests that need a built clusd and other people's programs: `make counts`.
COUNTS = $(shell go list ./... | grep -v -E '/conformance/(clients|faults|realms|rpcfuzz|resources|vm)')
# Of these, what starts no hosts: `make unit`.
UNIT = $(filter-out clusd/resmon clusd/resmon/types/% clusd/failover/engine,$(COUNTS))

# Tests that look at what single commands print, at documents or at one packet after the other: the race detector finds nothing there.
PROCESSES := ^Test(Scripts|Document.*|Tshark.*|Mutants)$$

# Packages of RACE whose tests are the same there: none has a smaller count with -short, goes without the race detector or is of PROCESSES.
# In make test the race detector has them to itself.
FEWER = testing\.Short\(\)|^//go:build !race|^func Test(Scripts|Document|Tshark|Mutants)
RACED = $(filter-out $(shell grep -rlE --include='*_test.go' '$(FEWER)' . | sed -E 's,^\.(.*)/.*,clusd\1,'),$(shell go list $(RACE)))

# What the tests on the wire need; make test has done that before them, once.
READY = $(if $(IN_TEST),,build deps)

TIME ?= 10s
FUZZ ?= ^Fuzz
BENCH ?= .
ARGS ?=
PKG ?= ./...
CASE ?=

##@ Try it

build: ## compile the programs into bin/
	CGO_ENABLED=0 go build -trimpath -ldflags '$(LDFLAGS)' -o bin/ ./cmd/...

run: build ## start a throw-away cluster and say how to connect (ARGS="--cluster DEMO")
	@bin/clusd dev $(ARGS)

package: build ## a Debian package of both programs, manual pages and completion in dist/
	@rm -rf packaging/build && mkdir -p packaging/build/completion dist
	@sed 's|/usr/local/bin/|/usr/bin/|' cmd/clusd/clusd.service > packaging/build/clusd.service
	@bin/clusctl man packaging/build/man && bin/clusd man | go run github.com/cpuguy83/go-md2man/v2 > packaging/build/man/clusd.1
	@for shell in bash zsh fish; do bin/clusctl completion $$shell > packaging/build/completion/$$shell; done
	@ARCH=$$(go env GOARCH) VERSION=$(DEB_VERSION) go run github.com/goreleaser/nfpm/v2/cmd/nfpm@v$(NFPM_VERSION) package -p deb -f packaging/nfpm.yaml -t dist/

session: build ## play a failover on three nodes and draw the terminal: docs/session.svg
	@go run ./conformance/session -bin bin -out docs/session.svg

##@ Check it

package-test: ## the package installs, starts, upgrades and purges in a fresh Debian root (root, debootstrap)
	@rm -rf dist
	@$(MAKE) package DEB_VERSION=0.1.0 && $(MAKE) package DEB_VERSION=0.2.0
	@packaging/test dist/clusd_0.1.0_*.deb dist/clusd_0.2.0_*.deb

test-vm: ## watchdogs, self-fencing, SCSI reservations, LVM and NFS on Debian's kernel in QEMU guests (root; CASE=regexp)
	@$(MAKE) deps DEBS='$(VM_DEBS)'
	@$(MAKE) package DEB_VERSION=0.0.0+vm
	@conformance/vm/build-image .cache/vm dist/clusd_0.0.0+vm_amd64.deb
	@VM_IMAGE=$(CURDIR)/.cache/vm go test -v -count=1 -timeout 2h -run 'TestGuests/($(CASE))' ./conformance/vm

test: ## everything: lint, all packages, race, tests on the wire with real clients, faults
	@start=$$SECONDS; mkdir -p .cache/test; \
	$(MAKE) -j2 step-faults step-resources; \
	echo "== make test: all passed, $$((SECONDS - start)) s"

# What comes before what in make test. Two steps run beside each other: first those that compute, and when they are done those that mostly
# wait, because the leases of their clusters need processors that have time for them.
step-build: step-deps
step-counts step-race-clients: step-build
step-race-packages: step-counts
step-clients: step-race-clients
step-realms: step-clients
step-lint: step-realms
step-faults step-resources: step-race-packages step-lint

# The output of a step is in .cache/test while it runs, and shown in one piece when it has ended.
step-%:
	@echo "== make $*"; t=$$SECONDS; end=ok; \
	$(MAKE) $* IN_TEST=1 > .cache/test/$* 2>&1 || end=FAILED; \
	cat .cache/test/$*; echo "== make $*: $$end, $$((SECONDS - t)) s"; [ $$end = ok ]

# Tests of databases wait for the disk: more packages at once than there are processors. Garbage is collected late, by the linker too.
unit: ## tests that need nothing but Go (aim: < 60 s on 2 cores)
	@GOGC=300 go test -short -p 3 $(UNIT)

counts: ## the tests of all packages with their whole counts, without the race detector
	@go test -timeout 12m $(if $(IN_TEST),$(filter-out $(RACED),$(COUNTS)),$(COUNTS))

race: race-packages race-clients ## the concurrent packages under the race detector, and a node under it with real clients

race-packages: deps
	@CGO_ENABLED=1 go test -race -short -timeout 12m -skip '$(PROCESSES)' $(RACE)

race-clients: deps
	@CGO_ENABLED=1 go build -race -o .cache/race/clusd ./cmd/clusd
	@CLUSD_BIN=$(CURDIR)/.cache/race/clusd go test -count=1 -timeout 12m -skip '$(PROCESSES)' ./conformance/clients

# Tests find what hangs by limits of their own. The packages that take minutes have 40, for machines that are slow that day.

# In make test the race detector has watched the other clients already.
clients: $(READY) ## real clients against bin/clusd: rpcclient, smbtorture, impacket, go-msrpc, tshark
	@go test -count=1 -timeout 15m -tags wire ./msrpc
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -count=1 -timeout 40m $(if $(IN_TEST),-run '$(PROCESSES)') ./conformance/clients
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -count=1 -timeout 40m ./conformance/rpcfuzz
	@go run ./conformance/session -bin bin -out /dev/null

smbtorture: build deps ## Samba's 72 tests of clusapi, with NTLM and SPNEGO, NDR and NDR64, and how many passed
	@SMBTORTURE=all CLUSD_BIN=$(CURDIR)/bin/clusd go test -v -count=1 -timeout 15m -run '^TestSmbtortureClusAPI$$' ./conformance/clients | grep -E 'passed,|FAIL|^ok'

faults: $(READY) ## kill, cut off and starve nodes under load, and check what clients saw (root)
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -count=1 -timeout 40m ./conformance/faults/...

resources: $(READY) ## resource types on machines of three nodes: addresses, names in DNS, disks, services (root)
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -count=1 -timeout 40m ./conformance/resources/...

realms: $(READY) ## Kerberos: a KDC of MIT, a domain controller of Samba, and their clients (root)
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -count=1 -timeout 15m ./conformance/realms

fuzz-rpc: build ## call every method of three real nodes with arguments that make no sense, for TIME (30m) (root, or a free port 135)
	@RPC_FUZZ=$(if $(filter file,$(origin TIME)),30m,$(TIME)) CLUSD_BIN=$(CURDIR)/bin/clusd go test -count=1 -timeout 12h -run '^TestFuzzRPC$$' ./conformance/rpcfuzz

vuln: ## known faults of what is built in, where the database of govulncheck can be reached
	@if [[ "$$(go run golang.org/x/vuln/cmd/govulncheck@$(VULN_VERSION) -version)" == *'DB updated'* ]]; then \
		go run golang.org/x/vuln/cmd/govulncheck@$(VULN_VERSION) ./...; \
	else \
		echo "make vuln: skipped, the database of govulncheck cannot be reached"; \
	fi

conformance: build deps ## which methods there are, the conformance suite against bin/clusd, and docs/conformance.md from what it finds
	@bin/clusd coverage
	@UPDATE=1 CLUSD_BIN=$(CURDIR)/bin/clusd go test -count=1 -timeout 15m -v -run 'TestSuite$$|TestNodes$$' ./conformance/clients | grep -v -e ' INF ' -e ' WRN '

mutants: deps ## break the server in some hundred ways, and list which case of the conformance suite notices each
	@MUTANTS=all go test -count=1 -timeout 15m -v -run '^TestMutants$$' ./conformance/clients

fuzz: ## each fuzz target for TIME (10s)
	@for pkg in $$(go list ./...); do \
		for f in $$(go test -list '$(FUZZ)' $$pkg | grep '^Fuzz' || true); do \
			echo "== $$pkg $$f"; \
			go test -run '^$$' -fuzz "^$$f\$$" -fuzztime $(TIME) -fuzzminimizetime 2s $$pkg; \
		done; \
	done

bench: build ## all benchmarks (BENCH=regexp), and the load generator over the wire
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -run '^$$' -bench '$(BENCH)' -benchmem -timeout 1h ./...
	@nice -n -10 go run ./conformance/loadgen -bin bin/clusd # as clusd runs, or it would keep its clients from running

bench-failover: build ## how long a group is out when its node is killed, cut off, or left: medians of 10 (root)
	@CLUSD_BIN=$(CURDIR)/bin/clusd go test -run '^$$' -bench 'BenchmarkFailover$$' -benchtime 1x -timeout 30m -v ./conformance/faults

soak: build deps ## the long counts: hours, or FOR=2m for each long test; what was done is in .cache/soak.log (root)
	@mkdir -p .cache
	@SOAK=$(or $(FOR),1) CLUSD_BIN=$(CURDIR)/bin/clusd go test -v -count=1 -p 1 -timeout 24h $(PKG) > .cache/soak.log 2>&1; status=$$?; \
		grep -E '^(=== RUN|--- |ok|FAIL|panic)|soak: ' .cache/soak.log | grep -B1 -E '^(ok|FAIL|panic|--- FAIL)|soak: ' | grep -v -e '^--$$' -e '--- PASS'; exit $$status

cover: ## statement coverage per function in .cache/cover.html
	@mkdir -p .cache
	@go test -coverprofile .cache/cover.out -coverpkg ./... $(UNIT)
	@go tool cover -html .cache/cover.out -o .cache/cover.html
	@go tool cover -func .cache/cover.out | tail -1

##@ Write it

lint: $(LINT) ## golangci-lint, with the import order of the folders
	@$(LINT) config verify
	@$(LINT) run ./...

fix: $(LINT) ## format, and apply what the linters can mend
	@$(LINT) fmt ./...
	@$(LINT) run --fix ./...

# A golangci-lint of this version on PATH saves compiling it (1 to 2 minutes).
$(LINT):
	@mkdir -p $(@D)
	@if golangci-lint version 2>/dev/null | grep -q 'version $(LINT_VERSION) '; then \
		ln -sf "$$(command -v golangci-lint)" $@; \
	else \
		echo "installing golangci-lint $(LINT_VERSION)"; \
		install() { GOBIN=$(CURDIR)/.cache/bin go install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v$(LINT_VERSION); }; \
		install || install; \
		mv .cache/bin/golangci-lint $@; \
	fi

deps: ## the Debian packages that the tests use: installed when root, named otherwise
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

help: ## this list
	@awk 'BEGIN {FS = ":.*## "} \
		/^##@/ {printf "\n%s\n", substr($$0, 5)} \
		/^[a-z-]+:.*## / {printf "  make %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: realms race-packages race-clients fuzz-rpc vuln build run session package package-test test test-vm smbtorture unit counts race clients faults resources conformance mutants fuzz bench bench-failover soak cover lint fix deps help
