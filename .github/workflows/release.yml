name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  # Two machines with cold caches must arrive at the same files.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      matrix:
        copy: [first, second]
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27.x" # the newest, as go.mod's toolchain may lack the latest fixes
          check-latest: true
          cache: false
      - name: Build and test the files
        if: matrix.copy == 'first'
        run: sudo -H env "PATH=$PATH" make test-dist DIST="-for-signing -version ${GITHUB_REF_NAME#v}"
      - name: Build the files
        if: matrix.copy == 'second'
        run: make dist DIST="-for-signing -version ${GITHUB_REF_NAME#v}"
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.copy }}
          path: out/dist
          if-no-files-found: error

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
      - name: Compare the builds
        run: cd first && sha256sum --check --strict ../second/SHA256SUMS
      - name: Sign the files, and lay out the repositories
        env:
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }} # the output of gpg --armor --export-secret-keys
          SIGNING_PASSPHRASE: ${{ secrets.SIGNING_PASSPHRASE }}
        shell: bash
        run: |
          scripts/install-packages sign
          scripts/sign-dist first <(printenv SIGNING_KEY)
          tar -czf "first/tanist_${GITHUB_REF_NAME#v}_repository.tar.gz" -C first --remove-files repository
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          tag=$GITHUB_REF_NAME
          case $tag in *-*) prerelease=true ;; *) prerelease=false ;; esac
          pages=$GITHUB_SERVER_URL/$GH_REPO/blob/$tag
          gh release create "$tag" first/* --verify-tag --prerelease=$prerelease --title "tanist ${tag#v}" \
            --notes "[Installation]($pages/docs/install.md). Read the [changelog]($pages/CHANGELOG.md) before an upgrade."
