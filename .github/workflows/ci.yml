name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  static:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - run: make static docs

  test:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        target: [test, new-user]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - run: make ${{ matrix.target }}

  slow:
    runs-on: ubuntu-latest
    container: python:3.11-bookworm # it fetches servers and a browser from Debian
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - run: make test-slow

  platforms:
    runs-on: ${{ matrix.os }}
    timeout-minutes: 10
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13"
      - run: python -m pip install .
      - name: Run a job on SQLite
        shell: bash
        working-directory: ${{ runner.temp }}
        run: |
          cat > tasks.py <<'PYTHON'
          from rota import Rota

          app = Rota("sqlite:///jobs.db")


          @app.task(keep_result=True)
          def add(a: int, b: int) -> int:
              return a + b
          PYTHON
          rota send --app tasks:app tasks.add 1 2
          rota worker --app tasks:app --burst
          python -c "from tasks import app; assert [job.result() for job in app.jobs()] == [3]"

  full:
    name: full (${{ matrix.lock && 'locked' || 'newest' }} versions)
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    container: python:3.11-bookworm # the slow tier fetches servers and a browser from Debian
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        lock: [constraints.txt, ""]
    steps:
      - uses: actions/checkout@v7
      - run: make test-full LOCK=${{ matrix.lock }}
