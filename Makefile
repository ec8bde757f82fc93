# `make run` starts a demo cluster, `make install` installs clusd, and `make test` runs the tests
# that need only Go. `make help` lists all targets, and CONTRIBUTING.md explains the tests.

SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory --silent

# Each combination of these settings compiles all dependencies again, which takes five minutes of
# CPU time. So they are the same for the programs, the linter, the tests and what the tests build.
export CGO_ENABLED := 0
# Without DWARF, which only a debugger needs, the compiler and the linker are faster.
SHARED_FLAGS := -gcflags=all=-dwarf=false -ldflags=-w -trimpath
export GOFLAGS := $(filter-out $(SHARED_FLAGS),$(shell go env GOFLAGS)) $(SHARED_FLAGS)
# Fewer garbage collections save 20% of the compiler's time.
GO := GOGC=300 go

VERSION := $(file < VERSION)
LDFLAGS := -w -X main.version=$(VERSION)
DEB_VERSION ?= $(VERSION)
PREFIX ?= /usr/local
ARCH := amd64 arm64
FORMATS := deb rpm
TIME ?= 10s
FUZZ ?= ^Fuzz
BENCH ?= .
PKG ?= ./...
DEBS = $(shell cat .ci/packages.txt)
RELEASE = $(shell cat conformance/compat/releases.txt)
WEB := internal/frontend/console/web

# Tools that are not part of the module.
LINT := .cache/bin/golangci-lint-2.16.0
APIDIFF := .cache/bin/apidiff-0.0.0-20261211212107-2c960c75c82f
NFPM := go run github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0
VULN := go run golang.org/x/vuln/cmd/govulncheck@v1.11.0

# TAGS chooses a tier of tests: system or long. TESTFLAGS are further flags for go test. The tests
# detect hangs with their own timeouts, so -timeout is generous.
TIER = $(or $(TAGS),system)
TEST = test -vet=off -timeout 40m $(if $(filter true,$(CI)),-count=1) $(TESTFLAGS)
# A node that gets no CPU loses its lease, so a suite runs one test at a time. Only the queue of .ci/run
# knows how many fit on the machine.
SUITE_TEST = CLUSD_BIN=$(CURDIR)/bin/clusd go $(TEST) -tags $(TIER) -count=1 -parallel 1
# JOBS are patterns for the names of jobs. Each is one word for the shell.
QUEUE = exec .ci/run $(1) $(foreach job,$(JOBS),'$(job)')

# The packages of PKG outside conformance.
PRODUCT = $(filter-out clusd/conformance/%,$(shell go list -e -tags $(TIER) $(PKG)))
# The directories of conformance that have a target of their own.
SUITES := backup clients compat databases faults guests management postgresql powershell realms resources rpcfuzz sequences serving setup systemd witness

##@ Build and install

build: ## compile the programs into bin/
	$(GO) build -ldflags '$(LDFLAGS)' -o bin/ ./cmd/...
run: ## start three nodes with a service, and show how to fail it over (ARGS="--cluster DEMO")
	echo 'Compiling clusd. The first time, that takes some minutes.' >&2
	$(GO) build -ldflags '$(LDFLAGS)' -o bin/ ./cmd/clusd ./cmd/clusctl
	exec bin/clusd demo $(ARGS)
install: generated ## install the programs, the systemd unit, the PowerShell module, documentation and shell completion (PREFIX, DESTDIR)
	packaging/install '$(DESTDIR)' '$(PREFIX)'
manual: ## build the manual as a site with a search, in dist/manual (MkDocs); make install then installs it too
	packaging/manual/build dist/manual
package: manual generated ## build packages in dist/ (MkDocs; ARCH="amd64 arm64", FORMATS="deb rpm", SIGNING_KEY=FILE signs the rpm)
	mkdir -p dist
	sed 's|/usr/local/bin/|/usr/bin/|' cmd/clusd/clusd.service > packaging/build/clusd.service
	for arch in $(ARCH); do \
		GOOS=linux GOARCH=$$arch go build -ldflags '-s $(LDFLAGS)' -o packaging/build/bin/ ./cmd/clusd ./cmd/clusctl; \
		for format in $(FORMATS); do \
			version='$(DEB_VERSION)'; [ $$format = deb ] || version=$${version//-/.}; \
			ARCH=$$arch VERSION=$$version $(NFPM) package -p $$format -f packaging/nfpm.yaml -t dist/; \
		done; \
	done
generated: build # the manual pages and shell completions
	rm -rf packaging/build && mkdir -p packaging/build/completion
	bin/clusctl man packaging/build/man && bin/clusd man | go run github.com/cpuguy83/go-md2man/v2 > packaging/build/man/clusd.1
	for shell in bash zsh fish; do bin/clusctl completion $$shell > packaging/build/completion/$$shell; done
cross: ## put clusctl, clusd-conformance and the PowerShell module for Windows and macOS into dist/
	for target in windows/amd64 darwin/amd64 darwin/arm64; do \
		GOOS=$${target%/*} GOARCH=$${target#*/} go build -ldflags '$(LDFLAGS)' -o dist/$${target/\//-}/ ./cmd/clusctl ./cmd/clusd-conformance; \
		modules=dist/$${target/\//-}/Modules; rm -rf $$modules; mkdir $$modules; cp -R powershell/Clusd $$modules; \
	done
	sed -i "/CmdletsToExport = @(/,/^    )/c\    CmdletsToExport = '*'" dist/windows-amd64/Modules/Clusd/Clusd.psd1
	# On Windows, this module would hide Microsoft's.
	for modules in dist/darwin-*/Modules; do cp -R powershell/FailoverClusters $$modules; done

##@ Test with Go alone

test: $(if $(TAGS),build deps witness-tools newest-postgresql) $(if $(filter long,$(TAGS)),newest-pgbackrest) ## the tests without a tag; with TAGS=system or long, that tier outside conformance (root)
ifneq ($(TAGS),)
	CLUSD_BIN=$(CURDIR)/bin/clusd $(GO) $(TEST) -tags $(TAGS) -p 2 $(PRODUCT)
else ifneq ($(TESTFLAGS),)
	$(GO) $(TEST) $(PKG)
else
	echo 'Compiling and running the tests. The first time, the first result takes some minutes.' >&2
	$(GO) build -o .cache/bin/queue ./internal/testkit/queue
	$(GO) $(TEST) -json $(PKG) | .cache/bin/queue -follow $$(go list $(PKG) | wc -l)
endif
unit: ## the same with fewer rounds
	$(GO) $(TEST) -short $(PKG)
fuzz: ## run each fuzz target for TIME (10s)
	.ci/fuzz '$(FUZZ)' $(TIME) $(PKG)
cover: ## write the statement coverage to .cache/cover.html
	mkdir -p .cache && go test -coverprofile .cache/cover.out -coverpkg ./... $(PKG)
	go tool cover -html .cache/cover.out -o .cache/cover.html && go tool cover -func .cache/cover.out | tail -1
apidiff: $(APIDIFF) ## fail if the exported Go API is incompatible with an earlier release
	for release in $(RELEASE); do conformance/compat/apidiff $(CURDIR)/$(APIDIFF) $$release; done
other-systems: ## check that clusctl and clusd-conformance compile for Windows and macOS
	for system in windows darwin; do GOOS=$$system $(GO) build -gcflags='all=-N -l -dwarf=false' -o /dev/null ./cmd/clusctl ./cmd/clusd-conformance; done

##@ Test as root, on a machine that you can discard

test-long: ## the long tier in the queue: what has not passed, JOBS=patterns, or a slice of FOR=20m; with PKG or TESTFLAGS, one go test
ifeq ($(PKG)$(TESTFLAGS),./...)
	$(call QUEUE,-tier long $(if $(FOR),-for $(FOR)))
else
	$(MAKE) build deps witness-tools newest-postgresql newest-pgbackrest pwsh console-deps releases
	MUTANTS=all SMBTORTURE=all $(SUITE_TEST) -tags long -p 1 -parallel 2 -timeout 3h -skip '^TestGuests$$' $(PKG)
endif
pending: ## list the jobs of the long tier that have not passed on today's programs
	$(call QUEUE,-tier long -pending)
repeat: ## run JOBS=patterns N=10 times side by side, and count their failures (TAGS=long for the long tier)
	$(call QUEUE,$(if $(filter long,$(TAGS)),-tier long) -repeat $(or $(N),10))
costs: ## record in .ci/costs.tsv what the new jobs, and JOBS=patterns, took in their last pass (TAGS=long)
	$(call QUEUE,$(if $(filter long,$(TAGS)),-tier long) -costs)
$(SUITES): %: build deps
	$(SUITE_TEST) ./conformance/$*/...
compat: releases
sequences: $(if $(filter long,$(TAGS)),releases)
powershell: pwsh witness-tools
management witness: witness-tools
postgresql: $(if $(filter long,$(TAGS)),newest-postgresql newest-pgbackrest releases)
console-test: build deps console-deps ## drive the web console with headless Chromium on three nodes (Node.js)
	$(SUITE_TEST) ./conformance/console
race-compile: deps
	CGO_ENABLED=1 $(GO) build -race -o .cache/race/clusd ./cmd/clusd
smbtorture: build deps ## run Samba's clusapi tests with NTLM, SPNEGO, NDR and NDR64, and count the passes
	SMBTORTURE=all $(SUITE_TEST) -v -run '^TestSmbtortureClusAPI$$' ./conformance/clients | grep -E 'passed,|FAIL|^ok'
conformance: build deps ## list the methods, run the conformance suite and regenerate docs/reference/conformance.md
	bin/clusd coverage
	UPDATE=1 $(SUITE_TEST) -run '^TestSuite$$' ./conformance/resources
mutants fuzz-rpc soak twin test-vm bench bench-failover bench-keepalived bench-migration bench-postgresql bench-console: TAGS := long
mutants: build deps ## inject bugs into the server, and list the conformance case that detects each
	MUTANTS=all $(SUITE_TEST) -v -run '^TestMutants$$' ./conformance/resources
fuzz-rpc: build ## call every method on three nodes with random arguments for TIME (30m)
	RPC_FUZZ=$(if $(filter file,$(origin TIME)),30m,$(TIME)) $(SUITE_TEST) -timeout 12h -run '^TestFuzzRPCLong$$' ./conformance/rpcfuzz
soak: build deps witness-tools newest-postgresql newest-pgbackrest pwsh console-deps releases ## run the randomized tests for hours, or each for FOR=2m; the log is .cache/soak.log
	SOAK=$(or $(FOR),1) $(SUITE_TEST) -v -p 1 -parallel 2 -timeout 24h -skip '^TestGuests$$' $(PKG) 2>&1 | tee .cache/soak.log | \
		grep -E '^(=== RUN|--- |ok|FAIL|panic)|soak: ' | grep -B1 -E '^(ok|FAIL|panic|--- FAIL)|soak: ' | grep -v -e '^--$$' -e '--- PASS'
twin: build deps ## compare clustered services with their twins under random chores, for FOR=1h (SEED=1, or SEQUENCE='restart; reboot nginx')
	SOAK=$(or $(FOR),$(SOAK),1h) $(SUITE_TEST) -v -timeout 24h -run '^Test$(if $(SEQUENCE),Round,Random)$$' ./conformance/twin
# The guests are slow without KVM, so they take the queue's lock and get the machine alone.
test-vm: ## test watchdogs, self-fencing, SCSI reservations, LVM, NFS, DRBD, the tutorial, the guides and an upgrade in QEMU guests (CASE=Tutorial, CASE=Connection, CASE=Migration, CASE=Upgrade, CASE=Cluster/regexp, CASE=Replicated/regexp)
	.ci/install-packages $$(cat .ci/packages-vm.txt)
	$(MAKE) package ARCH=amd64 FORMATS=deb
	conformance/vm/build-image .cache/vm dist/clusd_$(DEB_VERSION)_amd64.deb
	VM_IMAGE=$(CURDIR)/.cache/vm flock /run/lock/clusd-tests env $(SUITE_TEST) -v -timeout 4h -run 'TestGuests/$(CASE)' ./conformance/vm $(VM_FLAGS)
package-test: ## install, start, upgrade and purge the package in a fresh Debian root (debootstrap)
	for version in 0.1.0 0.2.0; do $(MAKE) package ARCH=$$(go env GOARCH) FORMATS=deb DEB_VERSION=$$version; done
	packaging/test dist/clusd_0.{1,2}.0_$$(go env GOARCH).deb
portable: test
counts: TAGS := system
counts: deps witness-tools test

##@ Measure (root)

bench: build pwsh ## run all benchmarks (BENCH=regexp) and the load generator
	$(SUITE_TEST) -run '^$$' -bench '$(BENCH)' -benchmem -timeout 1h ./...
	nice -n -10 go run ./conformance/loadgen -bin bin/clusd # at clusd's priority, or clusd would starve it
bench-failover: build ## measure how long a group is down when its node is killed, cut off or drained
	$(SUITE_TEST) -v -run '^$$' -bench 'BenchmarkFailover$$' -benchtime 1x ./conformance/bench
bench-keepalived: build deps ## measure how long the client of one address waits after a hang and a power loss, beside keepalived
	$(SUITE_TEST) -run '^$$' -bench 'BenchmarkBesideKeepalived$$' -benchtime 1x -count $(or $(ROUNDS),5) ./conformance/serving
bench-postgresql: build deps ## measure the type PostgreSQL beside Patroni (ROUNDS=3)
	$(SUITE_TEST) -v -run '^$$' -bench 'BenchmarkBesidePatroni$$' -benchtime 1x ./conformance/postgresql
bench-migration: build deps ## measure the pause of a guest's move beside plain virsh
	$(SUITE_TEST) -v -run '^$$' -bench 'BenchmarkPause$$' -benchtime 10x ./conformance/guests
bench-console: build console-deps ## measure the console's first page and updates with 1,000 groups (Node.js)
	$(SUITE_TEST) -run '^$$' -bench . -benchtime 20x ./conformance/console

##@ Develop

lint: $(LINT) ## run golangci-lint on all three tiers; it also checks the import order
	$(LINT) config verify && GOGC=200 $(LINT) run ./...
vet: ## run go vet
	$(GO) vet ./...
fix: $(LINT) ## format the code and apply the linters' fixes
	$(LINT) fmt ./... && $(LINT) run --fix ./...
vuln: ## check the dependencies for known vulnerabilities, if the database of govulncheck is reachable
	if [[ "$$($(VULN) -version)" == *'DB updated'* ]]; then $(VULN) ./...; else echo "make vuln: skipped, the database cannot be reached"; fi
session: build ## record a failover on three nodes in docs/session.svg (SVG=file)
	go run ./conformance/session -bin bin -out $(or $(SVG),docs/session.svg)
console: console-deps ## rebuild the embedded files of the web console from its source (Node.js)
	for script in format types build; do npm --prefix $(WEB) run --silent $$script; done
console-check: console-deps ## check the console's types and imports, and that its embedded files match the source (Node.js)
	npm --prefix $(WEB) run --silent check
deps: ## install the Debian packages in .ci/packages.txt, and download Postfix; without root, list the missing ones
	.ci/install-packages $(DEBS)
	.ci/download-packages postfix
witness-tools: ## install Azurite (npm) and SeaweedFS (micromamba) in .cache, for the tests of cloud witnesses
	.ci/install-witness-tools
newest-postgresql: .cache/postgresql-18.6 ## install the newest PostgreSQL (micromamba) in .cache, for the tests of upgrades and slots
.cache/postgresql-%:
	rm -rf .cache/postgresql .cache/postgresql-*
	micromamba create -q -y -p $(CURDIR)/.cache/postgresql --override-channels -c conda-forge postgresql=$*
	touch $@
previous-postgresql: .cache/previous-postgresql/bin/postgres ## install PostgreSQL 17 (micromamba) in .cache, for the long tier
.cache/previous-postgresql/bin/postgres:
	micromamba create -q -y -p $(CURDIR)/.cache/previous-postgresql --override-channels -c conda-forge postgresql=17
newest-pgbackrest: .cache/pgbackrest/bin/pgbackrest ## unpack the pgBackRest of Debian unstable in .cache, for the long tier
.cache/pgbackrest/bin/pgbackrest:
	.ci/install-newest-pgbackrest
pwsh: .cache/powershell-7.6.6 ## install PowerShell (micromamba) in .cache, for the tests of the module
.cache/powershell-%:
	rm -rf .cache/powershell .cache/powershell-*
	micromamba create -q -y -p $(CURDIR)/.cache/powershell --override-channels -c conda-forge powershell=$*
	touch $@
releases:
	conformance/compat/build-releases
console-deps: $(WEB)/node_modules/.package-lock.json
$(WEB)/node_modules/.package-lock.json: $(WEB)/package-lock.json
	command -v npm > /dev/null || { echo "the console's source needs Node.js 26 or later, with npm" >&2; exit 1; }
	npm --prefix $(WEB) ci --ignore-scripts --no-audit --no-fund
.cache/bin/golangci-lint-%:
	.ci/install-go-tool $@ github.com/golangci/golangci-lint/v2/cmd/golangci-lint v$*
.cache/bin/apidiff-%:
	.ci/install-go-tool $@ golang.org/x/exp/cmd/apidiff v$*
help: ## print this list
	awk 'BEGIN {FS = ":.*## "} /^##@/ {printf "\n%s\n", substr($$0, 5)} /^[a-z-]+:.*## / {printf "  make %-14s %s\n", $$1, $$2}' Makefile
	printf '\nRun one suite of conformance (root; TAGS=long for all its tests)\n  make %s\n' '$(SUITES)'

.PHONY: $(SUITES) apidiff bench bench-console bench-failover bench-migration bench-postgresql build conformance console console-check console-deps console-test costs counts cover cross deps \
	fix fuzz fuzz-rpc generated help install lint manual mutants newest-pgbackrest newest-postgresql other-systems package package-test pending portable previous-postgresql pwsh race-compile \
	releases repeat run session smbtorture soak test test-long test-vm twin unit vet vuln witness-tools
