name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  check-tag:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      image: ${{ steps.name.outputs.image }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Compare the tag with package.json
        run: |
          version=$(jq --raw-output .version package.json)
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "the tag is $GITHUB_REF_NAME, but package.json has version $version: run npm version, and tag that commit" >&2
            exit 1
          fi
      - name: Check that the changelog describes the release
        run: .ci/release-notes "${GITHUB_REF_NAME#v}"
      # The registry only accepts names in lower case.
      - name: Name the image
        id: name
        run: echo "image=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}" >> "$GITHUB_OUTPUT"

  test:
    needs: check-tag
    uses: ./.github/workflows/ci.yml

  # Operators upgrade one node at a time, so this release must work in one network with the previous one.
  mixed-versions:
    needs: check-tag
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          # The test builds the previous release from its commit, which test/helpers/cluster/release.ts lists.
          fetch-depth: 0
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          package-manager-cache: false
      - run: npm ci
      - run: npm run test:files -- test/release/mixed-versions.test.ts
      - run: npm run test:files -- test/release/same-answers.test.ts

  # The Dockerfile runs a node for a few seconds, so each image is built on its own architecture instead of an emulator.
  image:
    needs: [check-tag, test, mixed-versions]
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    permissions:
      contents: read
      packages: write
    env:
      IMAGE: ${{ needs.check-tag.outputs.image }}-${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Build the image
        run: >-
          docker build --tag "$IMAGE"
          --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          --label "org.opencontainers.image.revision=$GITHUB_SHA" .
      - name: Push the image
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          docker push "$IMAGE"

  publish:
    needs: [check-tag, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
      packages: write
    env:
      IMAGE: ${{ needs.check-tag.outputs.image }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          package-manager-cache: false
      - run: npm ci
      - run: .ci/package
      - name: Write the release notes
        run: |
          {
            .ci/release-notes "${GITHUB_REF_NAME#v}"
            echo
            echo "The image is $IMAGE. Before you upgrade, read $GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/upgrading.md"
          } > .cache/release-notes.md
      - name: Publish one image for both architectures, and the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          docker buildx imagetools create --tag "$IMAGE" "$IMAGE-amd64" "$IMAGE-arm64"
          gh release create "$GITHUB_REF_NAME" .cache/release/* --verify-tag --title "$GITHUB_REF_NAME" \
            --notes-file .cache/release-notes.md
