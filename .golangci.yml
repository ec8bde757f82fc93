version: "2"
run:
  build-tags: [long] # selects the test files of all three tiers
linters:
  default: none
  enable: # alphabetical
    - bidichk
    - copyloopvar
    - depguard
    - durationcheck
    - errcheck
    - errorlint
    - exhaustive
    - forbidigo
    - gochecknoinits
    - govet
    - ineffassign
    - misspell
    - nakedret
    - nestif
    - nolintlint
    - revive
    - staticcheck
    - thelper
    - unconvert
    - unparam
    - unused
    - usestdlibvars
    - usetesting
  settings:
    depguard:
      rules: # the import order of docs/contributing/architecture.md
        layer-text:
          files: ["**/internal/text/**", "!**/cmd/**", "!$test"]
          list-mode: lax
          deny: [{pkg: clusd, desc: a layer imports only the layers above it in the table}]
          allow: [clusd/opnums/win32, clusd/opnums/proplist, clusd/failover/query, clusd/clusdb/lease, clusd/internal/text]
        layer-api:
          files: ["**/internal/api/**", "!**/cmd/**", "!$test"]
          list-mode: lax
          deny: [{pkg: clusd, desc: a layer imports only the layers above it in the table}]
          allow: [clusd/opnums/win32, clusd/opnums/proplist, clusd/failover/query, clusd/clusdb/lease, clusd/internal/text, clusd/internal/api]
        layer-host:
          files: ["**/internal/host/**", "!**/cmd/**", "!$test"]
          list-mode: lax
          deny: [{pkg: clusd, desc: a layer imports only the layers above it in the table}]
          allow: [clusd/opnums/win32, clusd/opnums/proplist, clusd/failover/query, clusd/clusdb/lease, clusd/internal/text, clusd/internal/api, clusd/internal/host]
        layer-witness:
          files: ["**/internal/witness/**", "!**/cmd/**", "!$test"]
          list-mode: lax
          deny: [{pkg: clusd, desc: a layer imports only the layers above it in the table}]
          allow: [clusd/opnums/win32, clusd/opnums/proplist, clusd/failover/query, clusd/clusdb/lease, clusd/internal/text, clusd/internal/api, clusd/internal/host, clusd/internal/witness]
        layer-core:
          files: ["**/msrpc/**", "**/clusdb/**", "**/resmon/**", "**/failover/detect/**", "!$test"]
          deny:
            - {pkg: clusd/internal/winproto, desc: the core is below the Windows protocols}
            - {pkg: clusd/internal/cluster, desc: the core is below the features}
        layer-workload:
          files: ["**/internal/workload/**", "!$test"]
          list-mode: lax
          deny: [{pkg: clusd, desc: a workload knows the core only by its resource types and the planner's values}]
          allow: [clusd/opnums/win32, clusd/internal/text, clusd/internal/api, clusd/internal/host, clusd/internal/workload, clusd/failover$, clusd/resmon/types$, clusd/resmon/types/address$, clusd/resmon/types/storage$]
        workload-rules: # the engine and the clone store import these packages
          files: ["**/internal/workload/*.go", "**/internal/workload/{all,postgres,drbd}/*.go", "**/internal/workload/*/rule/*.go", "!$test"]
          deny:
            - {pkg: clusd/resmon, desc: rules do no I/O}
            - {pkg: clusd/internal/host, desc: rules do no I/O}
            - {pkg: clusd/internal/workload/postgres/agent, desc: an agent imports its rule}
            - {pkg: clusd/internal/workload/drbd/agent, desc: an agent imports its rule}
        # A package of PostgreSQL imports only those above it in its DESIGN.md.
        postgres-pgwal:
          files: ["**/internal/workload/postgres/pgdata/*.go"]
          deny: [{pkg: clusd/internal/workload/postgres/pgwal, desc: that package is below this one}]
        postgres-pgconf:
          files: ["**/internal/workload/postgres/{pgdata,pgwal}/*.go"]
          deny: [{pkg: clusd/internal/workload/postgres/pgconf, desc: that package is below this one}]
        postgres-pgclient:
          files: ["**/internal/workload/postgres/{pgdata,pgwal,pgconf}/*.go"]
          deny: [{pkg: clusd/internal/workload/postgres/pgclient, desc: that package is below this one}]
        postgres-backrest:
          files: ["**/internal/workload/postgres/{pgdata,pgwal,pgconf,pgclient}/*.go"]
          deny: [{pkg: clusd/internal/workload/postgres/backrest, desc: that package is below this one}]
        postgres-task:
          files: ["**/internal/workload/postgres/{pgdata,pgwal,pgconf,pgclient,backrest}/*.go"]
          deny: [{pkg: clusd/internal/workload/postgres/task, desc: that package is below this one}]
        postgres-backup:
          files: ["**/internal/workload/postgres/{pgdata,pgwal,pgconf,pgclient,backrest,task}/*.go"]
          deny: [{pkg: clusd/internal/workload/postgres/backup, desc: that package is below this one}]
        postgres-agent:
          files: ["**/internal/workload/postgres/{pgdata,pgwal,pgconf,pgclient,backrest,task,backup}/*.go"]
          deny: [{pkg: clusd/internal/workload/postgres/agent, desc: that package is below this one}]
        workload-agents:
          files: ["$all", "!**/internal/workload/**", "!**/resmon/types/{all,storage,postgresql}/**", "!$test"]
          deny:
            - {pkg: clusd/internal/workload/postgres/agent, desc: only resource hosts run agents}
            - {pkg: clusd/internal/workload/drbd/agent, desc: only resource hosts run agents}
            - {pkg: clusd/internal/workload/drbd/drbddev, desc: only resource hosts run agents}
            - {pkg: clusd/internal/workload/guest, desc: only resource hosts run agents}
            - {pkg: clusd/internal/workload/container, desc: only resource hosts run agents}
            - {pkg: clusd/internal/workload/fileserver, desc: only resource hosts run agents}
        workload-names:
          files:
            - $all
            - "!$test"
            - "!**/{conformance,internal/testkit,internal/workload,resmon/types/all,resmon/types/postgresql}/**"
            # The operations, commands and judges of one workload
            - "!**/{opnums/admin,internal/frontend/httpapi,internal/frontend/manifest}/{postgres,replicated}*.go"
            - "!**/cmd/clusctl/{postgres*,disk_replicate,disk_care,clonedatabase,clonedisk,internal/pacemaker/drbd}.go"
            - "!**/internal/api/{clones/database,clones/disk*,health/databases,health/disks*}.go"
            # Tables with a row for each type, and the builder of a file server on a replicated disk
            - "!**/internal/api/{restypes/table,control/codes,claims/types,clones/clones,health/report}.go"
            - "!**/{opnums/admin/clone_workloads,internal/frontend/role/storage}.go"
          deny:
            - {pkg: clusd/internal/api/postgres, desc: general code asks workload.Workload or restypes.Facts}
            - {pkg: clusd/internal/api/drbd, desc: general code asks workload.Workload or restypes.Facts}
            - {pkg: clusd/internal/workload/postgres, desc: general code asks workload.Workload or restypes.Facts}
            - {pkg: clusd/internal/workload/drbd, desc: general code asks workload.Workload or restypes.Facts}
        layer-winproto:
          files: ["**/internal/winproto/**", "!**/cmd/**", "!$test"]
          list-mode: lax
          deny: [{pkg: clusd, desc: a layer imports only the layers above it in the table}]
          allow: [clusd/opnums/win32, clusd/msrpc, clusd/internal/text, clusd/internal/api, clusd/internal/host, clusd/internal/winproto]
        layer-cluster:
          files: ["**/internal/cluster/**", "!$test"]
          list-mode: lax
          deny:
            - {pkg: clusd/opnums, desc: features are below the operations}
            - {pkg: clusd/failover/engine, desc: features are below the engine}
            - {pkg: clusd/failover/checkpoint, desc: features are below the engine}
          allow: [clusd/opnums/win32, clusd/opnums/proplist]
        layer-frontend:
          files: ["$all", "!**/internal/frontend/**", "!**/cmd/**", "!**/conformance/**", "!**/internal/testkit/**", "!$test"]
          deny: [{pkg: clusd/internal/frontend, desc: only the programs import front ends}]
        layer-testkit:
          files: ["$all", "!**/conformance/**", "!**/internal/testkit/**", "!$test"]
          deny: [{pkg: clusd/internal/testkit, desc: only tests import it}]
        msrpc:
          files: ["**/msrpc/**"]
          deny:
            - {pkg: clusd/opnums, desc: msrpc is independent of the cluster}
            - {pkg: clusd/clusdb, desc: msrpc is independent of the cluster}
            - {pkg: clusd/resmon, desc: msrpc is independent of the cluster}
            - {pkg: clusd/failover, desc: msrpc is independent of the cluster}
            - {pkg: clusd/conformance, desc: msrpc is independent of the cluster}
        clusdb:
          files: ["**/clusdb/**"]
          list-mode: lax
          deny:
            - {pkg: clusd/opnums, desc: clusdb is a leaf}
            - {pkg: clusd/msrpc, desc: clusdb is a leaf}
            - {pkg: clusd/resmon, desc: clusdb is a leaf}
            - {pkg: clusd/failover, desc: clusdb is a leaf}
            - {pkg: clusd/conformance, desc: clusdb is a leaf}
          allow: [clusd/conformance/soak] # the iteration counts of long tests
        clusdb-base:
          files: ["**/clusdb/registry/**", "**/clusdb/quorum/**"]
          deny:
            - {pkg: clusd/clusdb$, desc: registry and quorum are below the rest of clusdb}
            - {pkg: clusd/clusdb/schema, desc: registry and quorum are below the rest of clusdb}
        clusdb-internal:
          files: ["**/clusdb/internal/**", "!$test"]
          deny:
            - {pkg: clusd/clusdb/registry, desc: the registry applies commands to the store}
            - {pkg: clusd/clusdb/schema, desc: the schema is above the registry}
        clusdb-parts:
          files: ["**/clusdb/schema/**", "**/clusdb/internal/**", "!$test"]
          deny: [{pkg: clusd/clusdb$, desc: clusdb imports its parts}]
        archive:
          files: ["**/clusdb/archive/**"]
          list-mode: lax
          deny: [{pkg: clusd, desc: clusctl uses this package on every system}]
          allow: [clusd/internal/host/atomicfile]
        resmon:
          files: ["**/resmon/**"]
          list-mode: lax
          deny:
            - {pkg: clusd/opnums, desc: resmon is a leaf}
            - {pkg: clusd/msrpc, desc: resmon is a leaf}
            - {pkg: clusd/clusdb, desc: resmon is a leaf}
            - {pkg: clusd/failover, desc: resmon is a leaf}
            - {pkg: clusd/conformance, desc: resmon is a leaf}
          allow: [clusd/conformance/soak]
        failover-core:
          files: ["**/failover/*.go", "!$test"]
          list-mode: strict
          allow: [cmp, errors, fmt, hash/crc32, maps, slices, strconv, strings, time, clusd/internal/api]
        engine:
          files: ["**/failover/*/**"]
          list-mode: lax
          deny:
            - {pkg: clusd/opnums, desc: the engine does not speak RPC}
            - {pkg: clusd/msrpc, desc: the engine does not speak RPC}
            - {pkg: clusd/conformance, desc: the engine does not speak RPC}
          allow: [clusd/conformance/soak]
        wire:
          files: ["**/opnums/wire/**"]
          deny:
            - {pkg: clusd/opnums$, desc: wire structs have no behaviour}
            - {pkg: clusd/clusdb, desc: wire structs have no behaviour}
            - {pkg: clusd/resmon, desc: wire structs have no behaviour}
            - {pkg: clusd/failover, desc: wire structs have no behaviour}
            - {pkg: clusd/conformance, desc: wire structs have no behaviour}
        shared:
          files: ["**/opnums/proplist/**", "**/opnums/win32/**", "**/clusdb/regfile/**", "**/failover/query/**"]
          list-mode: lax
          deny: [{pkg: clusd, desc: clients use this package too}]
          allow: [clusd/internal/text]
        without-rpc:
          files: ["**/opnums/admin/**", "**/opnums/property/**", "**/opnums/notify/**", "**/opnums/internal/{regbatch,regkey}/**", "!$test"]
          list-mode: lax
          allow: [clusd/resmon/types$, clusd/resmon/types/stonith] # the names of types and properties
          deny:
            - {pkg: clusd/msrpc, desc: the cluster's rules must be callable without RPC}
            - {pkg: clusd/opnums/wire, desc: the cluster's rules must be callable without RPC}
            - {pkg: clusd/opnums$, desc: the cluster's rules must be callable without RPC}
            - {pkg: clusd/resmon, desc: operations reach monitors through the engine}
            - {pkg: clusd/conformance, desc: only tests import conformance}
        admin:
          files: ["**/opnums/admin/**", "!$test"]
          deny: [{pkg: clusd/opnums/notify, desc: notify imports admin}]
        property:
          files: ["**/opnums/property/**", "!$test"]
          deny:
            - {pkg: clusd/opnums/admin, desc: admin and notify import property}
            - {pkg: clusd/opnums/notify, desc: admin and notify import property}
        cmd:
          files: ["$all", "!**/cmd/**"]
          deny: [{pkg: clusd/cmd, desc: only the programs import packages below cmd}]
        daemon:
          files: ["**/cmd/clusd/internal/**"]
          deny: [{pkg: github.com/spf13, desc: flags stay in cmd/clusd}]
        daemon-parts:
          files: ["**/cmd/clusd/internal/{buildinfo,config,exit,logging,logon,metrics,status}/**"]
          deny: [{pkg: clusd/cmd/clusd/internal/node, desc: node imports its parts}]
        client:
          files: ["**/opnums/client/**", "!$test"]
          list-mode: lax
          deny: [{pkg: clusd, desc: the client must not depend on the server}]
          allow: [clusd/msrpc, clusd/opnums/wire, clusd/opnums/proplist, clusd/opnums/win32, clusd/failover/query, clusd/internal/api, clusd/internal/text]
        opnums:
          files: ["**/opnums/*.go", "!$test"] # tests use a scripted monitor
          deny:
            - {pkg: clusd/resmon, desc: handlers reach monitors through the engine}
            - {pkg: clusd/conformance, desc: handlers reach monitors through the engine}
        conformance:
          files: ["**/conformance/**"]
          list-mode: lax
          allow: [clusd/clusdb/sd] # the format of security descriptors
          deny:
            - {pkg: clusd/opnums$, desc: conformance tests use only the network protocol}
            - {pkg: clusd/clusdb, desc: conformance tests use only the network protocol}
            - {pkg: clusd/resmon, desc: conformance tests use only the network protocol}
            - {pkg: clusd/failover, desc: conformance tests use only the network protocol}
    errcheck:
      exclude-functions: # these Close calls follow a read or an earlier error
        - fmt.Fprint # a failed write to standard output cannot be reported
        - fmt.Fprintf
        - fmt.Fprintln
        - (net.Conn).Close
        - (net.Listener).Close
        - (io.Closer).Close
        - (io.ReadCloser).Close
    errorlint: {errorf: true}
    exhaustive: {default-signifies-exhaustive: false, check: [switch, mapliteral]}
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.(Now|Since|Until|Sleep|After|AfterFunc|NewTimer|NewTicker|Tick)$
          msg: replayed code must be deterministic; take the time from Event.At or Command.At
        - pattern: ^rand\..*$
          msg: replayed code must be deterministic; take random values from the input
    govet:
      enable: [nilness, shadow]
    misspell: {ignore-rules: [exportfs]} # the name of a program
    nestif: {min-complexity: 6}
    revive:
      rules:
        - {name: context-as-argument}
        - {name: early-return}
        - {name: error-naming}
        - {name: error-strings}
        - {name: exported}
        - {name: indent-error-flow}
        - {name: receiver-naming}
        - {name: superfluous-else}
        - {name: unexported-return}
        - {name: var-naming}
    staticcheck:
      checks: [all, -ST1000]
  exclusions:
    generated: lax
    rules:
      - linters: [forbidigo] # only replayed code must avoid the clock and randomness
        text: must be deterministic
        path-except: (^failover/[^/]+\.go$|^clusdb/(registry/)?(apply|command)[^/]*\.go$)
      - linters: [staticcheck] # the recipients of released backups are X25519 keys
        text: 'SA1019: filippo.io/age\.\w+X25519'
      - linters: [forbidigo, errcheck]
        path: _test\.go$
issues: {max-same-issues: 0, max-issues-per-linter: 0}
formatters:
  enable: [gofumpt, goimports]
  settings:
    gofumpt: {module-path: clusd}
    goimports: {local-prefixes: [clusd]}
