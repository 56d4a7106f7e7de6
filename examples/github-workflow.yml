# Copy this file to .github/workflows/. It runs a repository's tests with halab's fixture `cloud`.
# The runner is an x86-64 Debian host with git, Python 3.15, 14 GiB of memory and sudo without a password. It keeps the
# images and the golden snapshots from run to run. The repository variable HALAB_URL is halab's git URL, such as
# https://…/halab.git.
name: HA tests

on: [push]

permissions:
  contents: read

jobs:
  test:
    runs-on: [self-hosted, linux, x64]
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4

      - name: Install halab
        env:
          HALAB_URL: ${{ vars.HALAB_URL }}
        run: |
          python3.15 -m venv "$RUNNER_TEMP/venv"
          "$RUNNER_TEMP/venv/bin/pip" install pytest "git+$HALAB_URL"

      - name: Run the tests
        run: sudo "$RUNNER_TEMP/venv/bin/pytest" --halab-logs "$RUNNER_TEMP/halab-logs"

      - name: Hand root's files back to the runner
        if: always()
        run: sudo chown -R "$(id -u):$(id -g)" "$GITHUB_WORKSPACE" "$RUNNER_TEMP"

      - name: Upload the logs of failed tests
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: halab-logs
          path: ${{ runner.temp }}/halab-logs
