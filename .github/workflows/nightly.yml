name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test-all:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0 # the earlier releases are built from the history
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
          cache: false # the tests run as root, which has its own caches
      - name: Install micromamba
        run: '"$CONDA/bin/conda" create --yes --quiet --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba'
      - name: Run all tests
        run: sudo -H env "PATH=$PATH:$RUNNER_TEMP/mamba/bin" make test-all

  # Each night has a million seeds of its own, from YYMMDD000000 on. The log shows the command.
  sim:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - name: Simulate histories that have never run
        run: make sim SEED="$(date -u +%y%m%d)000000"

  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0 # the last release is built from its commit
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
          cache: false
      - name: Install micromamba
        run: '"$CONDA/bin/conda" create --yes --quiet --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba'
      - name: Let a cluster grow old
        run: sudo -H env "PATH=$PATH:$RUNNER_TEMP/mamba/bin" make soak HOURS=5 SEED="$(date -u +%y%m%d)"
      - name: Keep the journals and the evidence
        if: always()
        uses: actions/upload-artifact@v4
        with:
          name: soak
          path: out/soak

  # Each day of the week has its own seventh of the cells. The date draws their versions and stores.
  matrix:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0 # the last release is built from its commit
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
          cache: false
      - name: Install micromamba
        run: '"$CONDA/bin/conda" create --yes --quiet --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba'
      - name: Play today's share of the matrices
        run: sudo -H env "PATH=$PATH:$RUNNER_TEMP/mamba/bin" make matrix SHARE="$(date -u +%u)/7" SEED="$(date -u +%y%m%d)"
      - name: Keep the journals and the evidence
        if: always()
        uses: actions/upload-artifact@v4
        with:
          name: matrix
          path: out/matrix
