# `make check` runs golangci-lint in the version that internal/tools/go.mod names.
version: "2"

linters:
  default: none
  enable: [govet, ineffassign, lll, revive, staticcheck, unused]
  settings:
    staticcheck:
      # The default checks of the staticcheck command, but for SA5011, which does not always know that
      # t.Fatal ends a test.
      checks: [all, -QF*, -SA5011, -SA9003, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -ST1023]
    # Code fits in 120 columns.
    lll:
      line-length: 120
      tab-width: 4
    # A line that holds only a comment fits in 100. revive also counts a tab as 4.
    revive:
      rules:
        - name: line-length-limit
          arguments: [100]
  exclusions:
    generated: strict
    rules:
      # The limit of 100 does not apply to code.
      - linters: [revive]
        source: '^\s*([^/\s]|/[^/])'
      # A line that is a single string literal.
      - linters: [lll]
        source: '^\s*("([^"\\]|\\.)*"|`[^`]*`)[\s,+)}]*$'
      # A comment with a URL.
      - linters: [lll, revive]
        source: '^\s*//.*https?://'
      # Encrypted PEM keys are deprecated, but users have them and libpq reads them.
      - linters: [staticcheck]
        text: 'SA1019: .*x509\.(DecryptPEMBlock|EncryptPEMBlock|IsEncryptedPEMBlock)'

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

run:
  # Two clones on one machine may be checked at the same time.
  allow-parallel-runners: true
