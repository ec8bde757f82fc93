# The parts of `make test-long`. Each should take at most 20 minutes on two cores.
#
# The parts with the same command divide the tests: a test belongs to the first part whose packages
# and tests match it. `tests` is a pattern for go test -run. The part with ./... takes all that the
# others leave, so a new test needs no line here.

- {name: other-systems, run: make other-systems}
- {name: vuln, run: make vuln}

- {name: simulation-seeds, run: make long-part, packages: [./internal/testkit/clustersim], tests: ^TestSeeds}
- {name: simulation-networks, run: make long-part, packages: [./internal/testkit/clustersim], tests: ^TestNetworkSeeds$}
- {name: simulation-judge, run: make long-part, packages: [./internal/testkit/clustersim], tests: ^TestJudge}
- {name: simulation, run: make long-part, packages: [./internal/testkit/clustersim]}
- {name: clusdb, run: make long-part, packages: [./clusdb/...]}
- {name: faults, run: make long-part, packages: [./conformance/faults/...]}
- {name: sequences-size, run: make long-part, packages: [./conformance/sequences], tests: ^Test(Size|Upgrade)}
- {name: sequences-regressions, run: make long-part, packages: [./conformance/sequences], tests: ^TestOtherRegressions$}
- {name: sequences, run: make long-part, packages: [./conformance/sequences/...]}
- {name: witness, run: make long-part, packages: [./conformance/witness]}
- {name: resources-documents, run: make long-part, packages: [./conformance/resources], tests: Document}
- {name: mutants, run: make long-part, packages: [./conformance/resources], tests: ^TestMutants$}
- {name: resources, run: make long-part, packages: [./conformance/resources/...]}
- {name: guests-random, run: make long-part, packages: [./conformance/guests], tests: ^TestRandom$}
- {name: guests, run: make long-part, packages: [./conformance/guests]}
- {name: setup, run: make long-part, packages: [./conformance/setup]}
- {name: systemd, run: make long-part, packages: [./conformance/systemd]}
- {name: twin-random, run: make long-part, packages: [./conformance/twin], tests: ^TestRandom$}
- {name: clients, run: make long-part, packages: [./conformance/clients]}
- {name: databases-random-postgresql, run: make long-part, packages: [./conformance/databases], tests: ^TestRandom$/^pgsql}
- {name: databases-random, run: make long-part, packages: [./conformance/databases], tests: ^TestRandom$}
- {name: databases-postgresql, run: make long-part, packages: [./conformance/databases], tests: (PAF|PostgreSQL|Pgsql)}
- {name: databases, run: make long-part, packages: [./conformance/databases]}
- {name: postgresql-random, run: make long-part, packages: [./conformance/postgresql], tests: ^Test(Random|Newest)$}
- {name: postgresql-networks, run: make long-part, packages: [./conformance/postgresql], tests: ^TestNetworkRounds$}
- {name: postgresql-load, run: make long-part, packages: [./conformance/postgresql], tests: ^TestUnderLoad$}
- {name: postgresql-troubles, run: make long-part, packages: [./conformance/postgresql], tests: ^Test(Blocker|Health|Rollback|Stranger|Reported|Upgrade)}
- {name: postgresql-storage, run: make long-part, packages: [./conformance/postgresql], tests: (Backup|Archiv|Restore|Storage|Rewind|Slots|WAL)}
- {name: postgresql-life, run: make long-part, packages: [./conformance/postgresql], tests: ^Test(WholeLife|Recreate|AllNodes.*|DataIsLost)$}
- {name: postgresql-faults, run: make long-part, packages: [./conformance/postgresql], tests: (Wiped|Copy|Primary|Update)}
- {name: postgresql, run: make long-part, packages: [./conformance/postgresql]}
- {name: management, run: make long-part, packages: [./conformance/management, ./conformance/realms]}
- {name: powershell, run: make long-part, packages: [./conformance/powershell]}
- {name: console, run: make long-part, packages: [./conformance/console]}
- {name: other-suites, run: make long-part, packages: [./conformance/...]}
- {name: postgresql-mutants, run: make long-part, packages: [./internal/workload/postgres/agent], tests: ^TestMutants$}
- {name: postgresql-agent, run: make long-part, packages: [./internal/workload/postgres/...]}
- {name: resmon, run: make long-part, packages: [./resmon/..., ./internal/workload/...]}
- {name: other-packages, run: make long-part, packages: [./...]}

# These tests run a second time, with the systemd and Samba of Debian 13.
- {name: debian13-setup, run: make debian13-part, packages: [./conformance/setup]}
- {name: debian13-systemd, run: make debian13-part, packages: [./conformance/systemd]}
- name: debian13-smb
  run: make debian13-part
  packages: [./cmd/clusd/internal/smb, ./internal/workload/fileserver, ./internal/witness/store, ./conformance/management, ./conformance/realms, ./conformance/resources]
  tests: ^Test(SMB|Samba|FileServer|FileShare|Permissions|OwnSamba|ShareDisconnects|ServerWithout|ReasonWithout)

- {name: race-clusdb, run: make race-packages, packages: [./clusdb/..., ./msrpc/...]}
- {name: race-failover, run: make race-packages, packages: [./failover/..., ./internal/testkit/...]}
- {name: race-resmon, run: make race-packages, packages: [./resmon/..., ./internal/workload/...]}
- {name: race-cmd, run: make race-packages, packages: [./cmd/...]}
- {name: race-other, run: make race-packages, packages: [./...]}
- {name: race-clients, run: make race-clients}

# These are last, because a failure adds its input to the source tree.
- {name: fuzz-clusdb, run: make fuzz TAGS=long, packages: [./clusdb/..., ./resmon/..., ./internal/workload/...]}
- {name: fuzz-msrpc, run: make fuzz TAGS=long, packages: [./msrpc/..., ./opnums/...]}
- {name: fuzz-api, run: make fuzz TAGS=long, packages: [./cmd/..., ./internal/api/...]}
- {name: fuzz-other, run: make fuzz TAGS=long, packages: [./...]}
