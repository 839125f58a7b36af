# Each linter has the reason why it is enabled. An exception in the code needs a reason too (nolintlint).
# Run: just lint
version: "2"

run:
  timeout: 10m

linters:
  default: standard # errcheck, govet, ineffassign, staticcheck, unused
  enable:
    - bodyclose      # an open HTTP body leaks its connection
    - copyloopvar    # unnecessary copies of loop variables since Go 1.22
    - depguard       # packages with a better successor; internal/repocheck checks the imports within the module
    - errorlint      # errors are wrapped, so compare them with errors.Is and errors.As
    - forbidigo      # no clock in the domain model, no sleep in a test
    - gocritic       # small mistakes that the compiler accepts
    - gosec          # common security mistakes
    - misspell       # British English
    - nolintlint     # an exception must name its linter and a reason
    - revive         # packages and exported names must be documented
    - sloglint       # log messages are constant, and values are attributes
    - unconvert      # conversions without effect
    - unparam        # parameters and results that never vary
    - usestdlibvars  # http.StatusOK rather than 200

  settings:
    depguard:
      rules:
        everywhere:
          list-mode: lax
          files: [$all]
          deny:
            - pkg: math/rand$
              desc: use math/rand/v2, whose generators are better and need no seed
            - pkg: io/ioutil
              desc: use io and os, which contain its functions
            - pkg: github.com/pkg/errors
              desc: use fmt.Errorf with %w, errors.Is and errors.As
            - pkg: log$
              desc: use a log/slog logger from the caller, because one process can run several sites
    errcheck:
      check-type-assertions: true
      exclude-functions: # a closed terminal or connection cannot show the error
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - (*text/tabwriter.Writer).Flush
        - (net/http.ResponseWriter).Write
        - (io.Closer).Close
        - (*os.File).Close
        - (*os.Root).Close
        - (net.Conn).Close
        - (net.Listener).Close
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.(Now|Since|Until|After|AfterFunc|Tick|NewTimer|NewTicker|Sleep)$
          msg: the domain model has no clock; pass the time as an argument
        - pattern: ^time\.Sleep$
          msg: a test waits for a condition, not for a duration
    gocritic:
      enable-all: false
      enabled-checks: # in addition to the default ones
        - appendCombine
        - boolExprSimplify
        - builtinShadow
        - deferInLoop
        - emptyFallthrough
        - equalFold
        - nilValReturn
        - preferFprint
        - redundantSprint
        - sloppyReassign
        - stringXbytes
        - unnecessaryDefer
        - weakCond
    gosec:
      excludes:
        - G104 # errcheck reports unchecked errors
        - G115 # conversions between integers: all values are limited
        - G304 # commands open the files that their users name
        - G404 # scenarios need a seeded generator; IDs come from crypto/rand
    govet:
      enable-all: true
      disable:
        - fieldalignment # fields are in the most readable order
        - shadow         # a new err in an inner scope is common in Go
    misspell:
      locale: UK
      mode: restricted # only comments, because names in code may come from libraries
      ignore-rules: [unauthorized] # the spelling of the HTTP status
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: bool-literal-in-expr
        - name: context-as-argument
        - name: context-keys-type
        - name: dot-imports
        - name: early-return
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
        - name: identical-branches
        - name: if-return
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: package-naming # no vague names
          arguments:
            - check-extra-bad-name: true
              user-defined-bad-names: [base, helper, lib]
        - name: range
        - name: receiver-naming
        - name: superfluous-else
        - name: time-equal
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: unused-parameter
        - name: use-any
        - name: var-naming
        - name: waitgroup-by-value
    sloglint:
      attr-only: false
      kv-only: true
      no-global: all
      static-msg: true
      key-naming-case: snake
    staticcheck:
      checks:
        - all
        - -ST1000 # revive checks it with package-comments
        - -ST1020 # revive checks it and accepts an article before the name
        - -ST1021
        - -ST1022
        - -ST1023 # QF1011 reports the same
        - -QF1008 # the name of an embedded field may help the reader

  exclusions:
    generated: strict
    presets: []
    rules:
      - linters: [forbidigo]
        text: the domain model has no clock
        path-except: ^shared/federation/
      - linters: [forbidigo]
        text: a test waits for a condition
        path-except: _test\.go$
      # casePath returns a path below /cases/ for each input, which the analysis cannot see.
      - linters: [gosec]
        text: ^G710
        source: casePath\(
      # Tests run programs that they have built and read files that they have written.
      - path: _test\.go$
        linters: [gosec, unparam]
      # Test tables contain status codes as numbers, as they are sent.
      - path: _test\.go$
        linters: [usestdlibvars]
      # A failed type assertion makes the test panic.
      - path: _test\.go$
        linters: [errcheck]
        text: ^Error return value is not checked$

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false

formatters:
  enable:
    - gofmt
    - goimports
  settings:
    goimports:
      local-prefixes: [github.com/auroramesh/auroramesh]
