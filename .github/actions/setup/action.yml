name: Set up the tests
description: Installs the dependencies, Chromium and further programs in a Debian container.

inputs:
  packages:
    description: Debian packages, separated by spaces. A test fails if its program is missing.
    default: ''

runs:
  using: composite
  steps:
    # The image's policy-rc.d keeps the servers from starting as services.
    - name: Install programs
      shell: bash
      env:
        DEBIAN_FRONTEND: noninteractive
        PACKAGES: ${{ inputs.packages }}
      run: |
        apt-get update
        xargs apt-get install -y chromium chromium-headless-shell iproute2 <<<"$PACKAGES"
    # `npm ci` refuses a lock file that lacks the packages of other platforms.
    - run: npm ci || npm install
      shell: bash
