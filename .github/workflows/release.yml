# Publishes a version when its tag is pushed: the package to npm, and the archive as a release of the repository.
# npm must know this workflow as a trusted publisher. See docs/CONTRIBUTING.md.
name: release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+']

permissions:
  contents: read

jobs:
  checks:
    uses: ./.github/workflows/ci.yml

  build:
    needs: checks
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - name: Compare the tag with package.json
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: npm ci
      - run: npm test
      - run: npm run bundle -- release
      - run: .ci/try-archive release/*.tar.gz
      - name: Name this repository in package.json, as trusted publishing requires
        run: npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
      - run: npm pack --pack-destination release
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: release

  # The jobs with tokens run no code of the project or of its dependencies.
  npm:
    needs: build
    runs-on: ubuntu-latest
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: actions/download-artifact@v8
        with:
          name: release
      - name: Publish the package, unless this version was published by hand
        run: |
          package=$(tar -xzOf ./*.tgz package/package.json | jq -r '.name + "@" + .version')
          if [ -n "$(npm view "$package" version 2>/dev/null)" ]; then
            echo "::notice::$package is already on npm"
          else
            npm publish ./*.tgz
          fi

  archive:
    needs: npm
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - name: Publish the archive
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes ./*.tar.gz ./*.tgz
