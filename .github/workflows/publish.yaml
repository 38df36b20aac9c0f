name: publish

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  publish:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write # the release and its files
      packages: write # the image and the chart
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-python@v5
        with:
          python-version-file: .python-version
      - uses: azure/setup-helm@v4
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      - name: Name the version and the registry
        run: |
          echo "VERSION=${GITHUB_REF_NAME#v}" >> "$GITHUB_ENV"
          echo "REGISTRY=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}" >> "$GITHUB_ENV"
      - name: Build the wheel and the chart
        run: |
          python3 -m pip wheel --no-deps --wheel-dir build/dist .
          tools/package-chart "$REGISTRY/hamgr" build/dist
      - name: Check that both have the version of the tag
        working-directory: build/dist
        run: |
          sha256sum "hamgr-$VERSION-py3-none-any.whl" "hamgr-$VERSION.tgz" > SHA256SUMS
          helm show chart "hamgr-$VERSION.tgz" | grep -xF "appVersion: $VERSION"
      - name: Log in to the registry
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
      - name: Publish the image
        run: |
          docker buildx build -f Containerfile --platform linux/amd64,linux/arm64 --build-arg VERSION \
            --label "org.opencontainers.image.revision=$GITHUB_SHA" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --tag "$REGISTRY/hamgr:$VERSION" --push .
      - name: Publish the chart and the wheel
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          helm push "build/dist/hamgr-$VERSION.tgz" "oci://$REGISTRY/charts"
          gh release create "$GITHUB_REF_NAME" build/dist/* --verify-tag \
            --notes "Image: $REGISTRY/hamgr:$VERSION. Chart: oci://$REGISTRY/charts/hamgr. CHANGELOG.md has the upgrade steps."
