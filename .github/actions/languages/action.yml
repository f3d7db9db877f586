name: Languages
description: Installs the Java, Go and Node.js that the tests' peers need. Python comes with the job's image.

runs:
  using: composite
  steps:
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25
    - uses: actions/setup-go@v6
      with:
        go-version-file: tests/support/peers/franz/go.mod
        cache: false
    - uses: actions/setup-node@v6
      with:
        node-version: 26
