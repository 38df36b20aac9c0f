name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "0 3 * * 0"
  workflow_dispatch:
    inputs:
      long:
        description: Run the weekly jobs, as before a release
        type: boolean

permissions:
  contents: read

jobs:
  make:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON((github.event_name == 'schedule' || inputs.long) && '["test-long", "test-release", "bench-short"]' || '["test", "test-extended", "test-real", "lint-workflows", "dist"]') }}
    container:
      image: debian:12
      # The sandbox needs namespaces, loop devices, and a /tmp that is no overlay.
      options: --privileged --init --volume /dev:/dev --volume /tmp
    steps:
      - name: Install what the Makefile needs to set itself up
        run: |
          apt-get update
          apt-get install -y --no-install-recommends bzip2 ca-certificates curl git make
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests install earlier releases
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: make ${{ matrix.target }}
      - if: matrix.target == 'dist'
        uses: actions/upload-artifact@v4
        with:
          name: dist
          path: build/dist
