# Runs the stages of .ci/run side by side: those for commits on each push, and all of them at night.
# The variable EXTERNAL_DATA_REPOSITORY names a repository with the external test data; see docs/CONTRIBUTING.md.
name: ci

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # Most packages are bundled, so a user's own `npm audit` does not see them. They are devDependencies here.
  audit:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: npm audit --include=dev --audit-level=high

  list:
    runs-on: ubuntu-latest
    outputs:
      stages: ${{ steps.list.outputs.stages }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        env:
          ALL: ${{ github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
        run: |
          stages=$(.ci/run --list | awk -v all="$ALL" 'all == "true" || $2 == "commit" { print $1 }' | jq -Rnc '[inputs]')
          echo "stages=$stages" >>"$GITHUB_OUTPUT"

  stage:
    needs: list
    name: ${{ matrix.stage }}
    runs-on: ubuntu-latest
    # The stages install Debian's packages. In Ubuntu, Chromium is a snap.
    container:
      image: node:26-bookworm
      # Tests wait until processes are gone, so something must reap those that have lost their parent.
      # The launcher redirects connections with pidfd_getfd, which Docker allows only with SYS_PTRACE.
      options: --init --cap-add SYS_PTRACE
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.list.outputs.stages) }}
    env:
      STAGE: ${{ matrix.stage }}
    steps:
      - uses: actions/checkout@v5
        with:
          path: dsys
          persist-credentials: false
      - uses: actions/checkout@v5
        if: vars.EXTERNAL_DATA_REPOSITORY != ''
        with:
          repository: ${{ vars.EXTERNAL_DATA_REPOSITORY }}
          path: shared/data
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        if: matrix.stage == 'recipes' || matrix.stage == 'more-postgres' || matrix.stage == 'exports'
      - name: Run the stage
        working-directory: dsys
        run: |
          git config --global --add safe.directory '*'
          # A release must not skip the tests that need the external test data.
          if [ "$GITHUB_REF_TYPE" = tag ]; then export DSYS_EXTERNAL_DATA=$GITHUB_WORKSPACE/shared/data; fi
          .ci/run "$STAGE"
