name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: read
      pages: read # for the manual's address
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - run: python -m pip install --constraint constraints.txt uv
      - id: pages
        uses: actions/configure-pages@v6
      - run: uv build
        env: # hatch_build.py reads these
          RELEASE_REPOSITORY_URL: ${{ github.server_url }}/${{ github.repository }}
          RELEASE_TAG: ${{ github.ref_name }}
          RELEASE_MANUAL_URL: ${{ steps.pages.outputs.base_url }}/
      - uses: actions/upload-artifact@v7
        with:
          name: dist
          path: dist/
          if-no-files-found: error

  # This job has no checkout, so a file that the wheel lacks is missed here too.
  check:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist/
      - name: Install the wheel, whose version must be the tag's
        run: python -m pip install "dist/rota-${GITHUB_REF_NAME#v}-py3-none-any.whl"
      - run: rota demo --seconds 5

  publish:
    needs: check
    runs-on: ubuntu-latest
    timeout-minutes: 10
    environment: pypi
    permissions:
      id-token: write # for trusted publishing
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist/
      - uses: pypa/gh-action-pypi-publish@release/v1
