# Runs the checks that are too slow for every push. The tests of the Helm chart need a cluster, and skip themselves.
name: Weekly

on:
  schedule:
    - cron: '43 3 * * 1'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  release-tests:
    # The runner's image provides Docker, Chrome, a JDK and Maven.
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          # Several tests build an earlier release from its commit.
          fetch-depth: 0
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          package-manager-cache: false
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends nftables iproute2 postgresql-client
      # Without Docker, its tests would be skipped.
      - run: docker compose ls
      # The tests of NAT and partitions need root. Postgres then runs as another user, who can't enter the runner's home.
      - name: Run the release tests as root
        run: |
          sudo cp -R . /opt/gossip-price
          cd /opt/gossip-price
          sudo env "PATH=$PATH" REQUIRE_TEST_TOOLS=true sh -c 'npm ci && npm run test:release'

  model-check:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          package-manager-cache: false
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends spin gcc
      - run: npm ci
      - run: npm run model-check
