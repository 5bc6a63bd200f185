name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # The targets of .ci/run, each on a machine of its own.
  test:
    name: ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        target: [test, lint, test-slow, test-kubernetes, test-newest]
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        id: go
        with:
          go-version-file: go.mod
          cache: false # it would save the runner's caches, and the tests run as root
      # Most of the build time goes into dependencies, so the cache is renewed only when they change.
      - uses: actions/cache@v4
        with:
          path: ${{ runner.temp }}/cache
          key: ${{ matrix.target }}:go${{ steps.go.outputs.go-version }}:${{ hashFiles('**/go.mod', '**/go.sum') }}
      - name: Install the API server of Kubernetes
        if: matrix.target == 'test-kubernetes'
        run: '"$CONDA/bin/conda" create --yes --quiet --prefix "$RUNNER_TEMP/kubernetes" --override-channels --channel conda-forge kubernetes-server=1.34.3 kustomize=5'
      - name: Install micromamba
        if: matrix.target == 'test-newest'
        run: '"$CONDA/bin/conda" create --yes --quiet --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba'
      # Tests with network namespaces or small file systems need root.
      - name: Run the tests
        run: >-
          sudo -H env CI=true RACE=1 "PATH=$PATH:$RUNNER_TEMP/mamba/bin"
          "GOCACHE=$RUNNER_TEMP/cache/build" "GOMODCACHE=$RUNNER_TEMP/cache/modules"
          "GOLANGCI_LINT_CACHE=$RUNNER_TEMP/cache/lint" "KUBE_APISERVER=$RUNNER_TEMP/kubernetes/bin/kube-apiserver"
          make -k ${{ matrix.target }}
      - name: Let the runner save the caches
        run: sudo chown -R "$(id -u):$(id -g)" "$RUNNER_TEMP/cache"
