version: "2"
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
      rules: # the import order of docs/architecture.md, one rule per folder
        msrpc:
          files: ["**/msrpc/**"]
          deny:
            - {pkg: clusd/opnums, desc: msrpc knows no cluster}
            - {pkg: clusd/clusdb, desc: msrpc knows no cluster}
            - {pkg: clusd/resmon, desc: msrpc knows no cluster}
            - {pkg: clusd/failover, desc: msrpc knows no cluster}
            - {pkg: clusd/conformance, desc: msrpc knows no cluster}
        clusdb:
          files: ["**/clusdb/**"]
          list-mode: lax
          deny:
            - {pkg: clusd/opnums, desc: clusdb is a leaf}
            - {pkg: clusd/msrpc, desc: clusdb is a leaf}
            - {pkg: clusd/resmon, desc: clusdb is a leaf}
            - {pkg: clusd/failover, desc: clusdb is a leaf}
            - {pkg: clusd/conformance, desc: clusdb is a leaf}
          allow: [clusd/conformance/soak] # counts of long tests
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
          allow: [cmp, errors, fmt, maps, slices, strconv, strings, time]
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
        proplist:
          files: ["**/opnums/proplist/**"]
          deny: [{pkg: clusd, desc: clients use it too}]
        opnums:
          files: ["**/opnums/*.go", "!$test"] # tests script the monitor
          deny:
            - {pkg: clusd/resmon, desc: handlers reach monitors through the engine}
            - {pkg: clusd/conformance, desc: handlers reach monitors through the engine}
        conformance:
          files: ["**/conformance/**"]
          deny:
            - {pkg: clusd/opnums$, desc: conformance sees only the wire}
            - {pkg: clusd/clusdb, desc: conformance sees only the wire}
            - {pkg: clusd/resmon, desc: conformance sees only the wire}
            - {pkg: clusd/failover, desc: conformance sees only the wire}
    errcheck:
      exclude-functions: # and what is closed there was only read, or fails already
        - fmt.Fprint # to standard output, whose loss nobody could be told of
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
          msg: time enters as data (Event.At, Command.At)
        - pattern: ^rand\..*$
          msg: randomness enters as data
    govet:
      enable: [nilness, shadow]
    misspell: {ignore-rules: [exportfs]} # a program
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
      - linters: [forbidigo] # the clock is free everywhere but in replayed code
        text: enters as data
        path-except: (^failover/[^/]+\.go$|^clusdb/(apply|command)[^/]*\.go$)
      - linters: [forbidigo] # it sees only the wire
        path: ^conformance/
      - linters: [forbidigo, errcheck]
        path: _test\.go$
issues: {max-same-issues: 0, max-issues-per-linter: 0}
formatters:
  enable: [gofumpt, goimports]
  settings:
    gofumpt: {module-path: clusd}
    goimports: {local-prefixes: [clusd]}
