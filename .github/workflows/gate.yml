name: gate
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    # .ci/run needs root and installs Debian 12's packages, which Ubuntu lacks or has in other versions.
    container:
      image: golang:1.27-bookworm
      # --init reaps the processes that tests orphan. With the host's cgroup namespace, the gate's own containers
      # can enable controllers.
      options: --privileged --init --cgroupns=host
      volumes:
        - /tmp # tests mount overlays there, which cannot be stacked on the container's own
        - /lib/modules:/lib/modules:ro
    env:
      GOCACHE: /var/cache/go/build
      GOMODCACHE: /var/cache/go/mod
    steps:
      - uses: actions/checkout@v6
        with: {persist-credentials: false}
      - uses: actions/setup-node@v6
        with: {node-version: 26}
      - uses: actions/cache@v5
        with:
          path: /var/cache/go
          key: gate-${{ hashFiles('go.sum') }}
          restore-keys: gate-
      - name: Let git read the runner's workspace as root
        run: git config --system safe.directory '*'
      - run: .ci/run

  # The action, on the runner itself, as its users run it.
  action:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with: {persist-credentials: false}
      - uses: ./
        with:
          scenarios: quickstart
          inconclusive: warn
      - run: brownout version && sudo brownout version

  # The Containerfile on its real base images. .ci/container builds it on stand-ins.
  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with: {persist-credentials: false}
      - run: docker build -t brownout -f Containerfile .
      - run: docker run --rm --privileged brownout brownout doctor --measure=false
