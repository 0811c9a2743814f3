# The stages of .ci/run, the default tier of tests on macOS, and known vulnerabilities. A change runs the usual
# stages. The nightly run and a manual run have all stages.
name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  stages:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: list
        shell: bash # with pipefail
        env:
          FULL: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && 'yes' || '' }}
        run: .ci/run list ${FULL:+full} | jq -Rr '"names=" + (split(" ") | tojson)' >>"$GITHUB_OUTPUT"

  stage:
    needs: stages
    strategy:
      fail-fast: false
      matrix:
        name: ${{ fromJSON(needs.stages.outputs.names) }}
    runs-on: ubuntu-latest
    timeout-minutes: 120 # race-all and seeds give their tests an hour
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # compat builds the previous release
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # The stage packages needs these buffers, and a container cannot set them.
      - run: sudo sysctl -w net.core.rmem_max=7500000 net.core.wmem_max=7500000
      # The stages install Debian's packages, and create namespaces as root. The runner's user owns the checkout.
      - run: >
          docker run --privileged --init --env CI --env CI_LOGS=/logs --workdir /kith
          --volume "$PWD:/kith" --volume "$RUNNER_TEMP/logs:/logs"
          --volume "$(command -v micromamba):/usr/local/bin/micromamba"
          golang:1.27-bookworm sh -c 'git config --system safe.directory "*" && .ci/run ${{ matrix.name }}'
      - if: failure() || cancelled() # as after a timeout
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ matrix.name }}-${{ github.run_attempt }}
          path: ${{ runner.temp }}/logs
          if-no-files-found: ignore # some stages print all that they have

  macos:
    runs-on: macos-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x
      - run: go test ./...

  govulncheck:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x
          check-latest: true # an older patch release has vulnerabilities of its own
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...
      - run: go -C kithotel run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...
