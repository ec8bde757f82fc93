# The jobs of .ci/run (tier ci) and of `make test-long` (tier long). A new test or package needs no
# line here. docs/contributing/testing-queue.md describes the queue.
#
# A package is DIRECTORY, DIRECTORY/... or "..." for all. A leading ! takes packages away again.
# `tests` is a regular expression for the names of top-level tests.

# The limit on the CPU seconds of CI's tests in costs.tsv. Raise it only in a commit that says why.
budget: 2680

# A preparation runs whenever a job needs it. One that installs mostly waits for the network, so it
# runs beside the compiler.
preparations:
  - {name: deps, run: make deps, installs: true}
  - {name: console-deps, run: make console-deps, installs: true}
  - {name: tools, run: make -k witness-tools newest-postgresql pwsh, installs: true}
  - {name: newest-pgbackrest, run: make newest-pgbackrest, installs: true, needs: [deps]}
  - {name: previous-postgresql, run: make previous-postgresql, installs: true, needs: [tools]}
  - {name: debian13-system, run: .ci/debian13 true, installs: true, needs: [deps]}
  - {name: build, run: make build}
  - {name: releases, run: make releases}
  - {name: race-build, run: make race-compile, needs: [deps]}

# The failure of a gate ends the run. A check that is not isolated needs no root, and depends on the
# whole source tree.
checks:
  - {name: lint, tier: ci, gate: true, run: make lint}
  - {name: vet, tier: ci, gate: true, run: make vet}
  - {name: apidiff, tier: ci, gate: true, run: make apidiff}
  - {name: console-check, tier: ci, gate: true, run: make console-check, needs: [console-deps]}
  # The set system has all tests of the README's command. This proves the command itself.
  - {name: make-test, tier: ci, run: make test PKG=./internal/text/...}
  - {name: session, tier: ci, isolated: true, run: go run ./conformance/session -bin bin -out /dev/null, needs: [deps, build]}
  - {name: other-systems, tier: long, run: make other-systems}
  - {name: vuln, tier: long, run: make vuln}

# A set compiles packages with its tags, and has a job for each. The tests detect hangs with their own
# timeouts, so -test.timeout is generous.
sets:
  - name: system
    tier: ci
    tags: system
    packages: ["..."]
    needs: [deps, console-deps, tools, build, releases]
    env: [CLUSD_BIN=$ROOT/bin/clusd]
    flags:
      - {packages: ["..."], flags: [-test.timeout=40m]}
      - {packages: [conformance/...], flags: [-test.parallel=1]}
  - name: race
    tier: ci
    tags: system
    race: true
    packages: [clusdb/peer, resmon/guard, msrpc]
    needs: [deps]
    flags: &race-flags [{packages: ["..."], flags: [-test.timeout=40m, -test.short]}]
  # A simulated cluster takes about nine times as long under the race detector. So these two sets
  # have only a sample of the tests of failures and handovers. The set race-all has all tests.
  - &race-simulated
    name: race-engine
    tier: ci
    tags: system
    race: true
    packages: [failover/engine]
    tests: ^Test(NodeDies|Fence|Halt|Succession|Yield|Suspension|Clone$|LiveMigration|LeaderChangeDuring|LeaderWithout|IncidentOutlasts|SecondCopy)
    needs: [deps]
    flags: *race-flags
  - <<: *race-simulated
    name: race-cluster
    packages: [internal/testkit/clustersim]
    tests: ^Test(Seeds$|NetworkSeeds|Regressions|JudgeAimed|FaultWhileVoteMoves|GuestsKeep|GuestOutlasts)

  - name: long
    tier: long
    tags: long
    packages: ["..."]
    needs: [deps, console-deps, tools, newest-pgbackrest, previous-postgresql, build, releases]
    env: &long-env [CLUSD_BIN=$ROOT/bin/clusd, MUTANTS=all, SMBTORTURE=all]
    flags: &long-flags [{packages: ["..."], flags: [-test.timeout=3h, -test.parallel=2]}]
  # These two run tests a second time, with the systemd and Samba of Debian 13.
  - &debian13
    name: debian13
    tier: long
    tags: long
    packages: [conformance/setup, conformance/systemd]
    wrapper: .ci/debian13
    needs: [debian13-system, build]
    env: *long-env
    flags: *long-flags
  - <<: *debian13
    name: debian13-smb
    packages: [cmd/clusd/internal/smb, internal/workload/fileserver, internal/witness/store, conformance/management, conformance/realms, conformance/resources]
    tests: ^Test(SMB|Samba|FileServer|FileShare|Permissions|OwnSamba|ShareDisconnects|ServerWithout|ServerWaits|ReasonWithout)
  - name: race-all
    tier: long
    tags: system
    race: true
    packages: ["...", "!conformance/..."]
    needs: [deps, tools]
    flags: [{packages: ["..."], flags: [-test.timeout=2h, -test.short]}]
  - name: race-clients # real clients against a node that has the race detector
    tier: long
    tags: system
    packages: [conformance/clients]
    needs: [deps, race-build]
    env: [CLUSD_BIN=$ROOT/.cache/race/clusd]
    flags: [{packages: ["..."], flags: [-test.timeout=40m]}]
  - name: fuzz
    tier: long
    tags: long
    packages: ["..."]
    tests: ^Fuzz
    needs: [deps]
    run: TAGS=long .ci/fuzz "$TESTS" 10s "$PKG"

# Each of these tests is a job of its own. The tests of conformance/clients share one cluster.
split:
  - packages:
      [conformance/backup, conformance/bench, conformance/compat, conformance/console, conformance/databases, conformance/faults,
       conformance/guests, conformance/management, conformance/postgresql, conformance/powershell, conformance/realms,
       conformance/resources, conformance/sequences, conformance/serving, conformance/setup, conformance/systemd, conformance/twin,
       conformance/witness]
  - {packages: [internal/testkit/clustersim], tests: ^Test(Seeds|NetworkSeeds$|Judge)}
  - {packages: [internal/workload/postgres/agent], tests: ^TestMutants$}

# The tests of these packages never wait for the real clock, so they can run on the CPU time that
# other tests leave.
virtual: [internal/testkit/clustersim, failover, failover/engine, clusdb/lease]

# These tests stay in the machine's PID and cgroup namespaces. In any others, clusd searches for a
# resource's processes as it does in a container.
see-machine:
  - {packages: [resmon, resmon/guard, resmon/scope]}
  - {packages: [conformance/resources], tests: ^TestNeverTwice$}

# These tests are in no job. The guests of `make test-vm` need the machine alone.
elsewhere:
  - {packages: [conformance/vm], tests: ^TestGuests$}
