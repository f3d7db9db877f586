name: Tools
description: >-
  Installs the versions in docs/contributing/ci.md. A Linux job must run in the image python:3.15-bookworm, because the
  builds of setup-python do not run on Debian 12. On macOS, ./dev takes Clang from Homebrew.

runs:
  using: composite
  steps:
    - if: runner.os == 'macOS'
      uses: actions/setup-python@v7
      with:
        python-version: "3.15"
    - if: runner.os == 'Linux'
      uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
    - if: runner.os == 'Linux'
      name: Install GCC
      shell: bash
      run: '"$GITHUB_ACTION_PATH/install_gcc" 16'
    - name: Install CMake
      shell: bash
      run: python3 -m pip install --quiet --root-user-action ignore 'cmake==4.4.*'
    - uses: actions/setup-java@v6
      with:
        distribution: temurin
        java-version: 25
    - name: Install Maven
      shell: bash
      env:
        VERSION: 3.10.3
        SHA256: b1700e1b386c37af31b844749c33b478b7074646af6bd7f399eede47538176a1
      run: |
        cd "$RUNNER_TEMP"
        curl -fsSL -o maven.tar.gz "https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/$VERSION/apache-maven-$VERSION-bin.tar.gz"
        shasum --algorithm 256 --check <<<"$SHA256  maven.tar.gz"
        tar -xzf maven.tar.gz
        echo "$PWD/apache-maven-$VERSION/bin" >>"$GITHUB_PATH"
    - uses: actions/setup-go@v7
      with:
        go-version: "1.27"
        cache: false
    - uses: actions/setup-node@v7
      with:
        node-version: 26
    - name: Let Git use a clone that another user owns
      shell: bash
      run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
