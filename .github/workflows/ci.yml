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
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
          cache: false # the tests run as root, which has its own caches
      - name: Install the API server of Kubernetes
        run: '"$CONDA/bin/conda" create --yes --quiet --prefix "$RUNNER_TEMP/kubernetes" --override-channels --channel conda-forge kubernetes-server=1.34.3 kustomize=5'
      # Tests with network namespaces or small file systems are skipped without root.
      - name: Run all tests and checks
        run: sudo -H env "PATH=$PATH" "KUBE_APISERVER=$RUNNER_TEMP/kubernetes/bin/kube-apiserver" .ci/run
