name: Long tests

on:
  schedule:
    - cron: '17 2 * * 0'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    container:
      image: node:20-bookworm
      options: --privileged --init
    strategy:
      fail-fast: false
      matrix:
        command:
          - npm test -- --long --only core
          - npm test -- --long --only page
          - npm test -- --long --only node
          - npm run mutants
    steps:
      - uses: actions/checkout@v4
      - run: npm ci
      - run: node --import tsx scripts/chromium.ts
      - run: .ci/netns ${{ matrix.command }}
