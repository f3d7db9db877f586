name: Bug report
description: Klamm fails, hangs or gives a wrong result.
body:
  - type: markdown
    attributes:
      value: |
        **This report is public. Remove passwords, tokens and private keys from everything that you paste.**

        Do not report a vulnerability here. Open the repository's **Security** tab and choose **Report a vulnerability**.
  - type: textarea
    id: problem
    attributes:
      label: What happened?
      description: Say what you did, what you expected, and what happened instead. A short program or command helps most.
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Klamm's version
      description: >-
        Use `klamm::version()` from `<klamm/version.h>` in C++, `klamm_version()` in C, `klamm.__version__` in Python, or
        `klamm --version`. Add your system, and how you installed Klamm.
      placeholder: 0.4.0, the wheel, Python 3.15 on Ubuntu 24.04
    validations:
      required: true
  - type: input
    id: broker
    attributes:
      label: Broker
      description: Name the product or service, its version, and the number of nodes.
      placeholder: Apache Kafka 3.9, three nodes
    validations:
      required: true
  - type: textarea
    id: settings
    attributes:
      label: Settings
      description: >-
        Paste the settings that you give the client, or the tool's command line. For a bug in Klamm's broker, add its settings too.
        **Remove the secrets** from `sasl.jaas.config`, `ssl.keystore.key`, URLs with a login, and every key with `password` or `secret`
        in its name.
      render: text
    validations:
      required: true
  - type: textarea
    id: log
    attributes:
      label: Debug log
      description: |
        Set `KLAMM_LOG=debug`, and repeat the problem. The log goes to standard error:

        - C++ and C: `KLAMM_LOG=debug ./program 2>klamm.log`. The variable does not affect a logger that you have set. Give that
          logger the level `klamm::LogLevel::Debug`, or `KLAMM_LOG_DEBUG` in C.
        - Python: `KLAMM_LOG=debug python3 program.py 2>klamm.log`. If your program configures `logging`, the lines of the logger
          `klamm` go to its handlers instead.
        - The tools: `KLAMM_LOG=debug klamm topics --bootstrap-server localhost:9092 --list 2>klamm.log`.

        For a bug in Klamm's broker, add its standard error too.

        The log has no passwords, tokens or records, but it has the names of hosts, topics and groups. Your program's own lines
        may have secrets. Read the log before you paste or attach it.
