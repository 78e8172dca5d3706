# Prepares a fresh machine for .ci/run, which alone says what CI tests.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

# A new push to a pull request ends the run of the one before.
concurrency:
  group: ci-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true

jobs:
  test:
    # A whole machine and no container: the tests start containerd, mount file systems and make networks.
    # This image has make and kubectl, and `make setup` installs the other packages.
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the tests of upgrades check out releases
          persist-credentials: false
      - uses: actions/setup-python@v5
        with:
          # The last is that of .python-version. Released versions and Concrete's compiler run in the first.
          python-version: |
            3.11
            3.14
      - uses: actions/setup-node@v4
        with:
          node-version-file: contracts/package.json
      - uses: actions/setup-go@v5
        with:
          go-version-file: tests/histories/porcupine/go.mod # the only program that CI compiles with Go
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
          generate-run-shell: false
      - name: Prepare the machine for root
        run: |
          # `apt-get download` fetches some tools, and needs today's lists.
          sudo apt-get update -qq
          # git refuses a checkout that belongs to another user.
          sudo git config --system --add safe.directory "$GITHUB_WORKSPACE"
          # The evaluator gives up root, and can then reach the checkout only through an open home folder.
          chmod o+x "$HOME"
      - name: Run .ci/run
        run: sudo env "PATH=$PATH" .ci/run
      - name: Keep the output of the tests
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-output
          path: .artifacts/tests/
          include-hidden-files: true
          retention-days: 14
