#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev kafka up [N] [--version V] [--zookeeper]
       ./dev kafka down
       ./dev kafka tool NAME [ARGS...]

Starts or stops an Apache Kafka of N nodes (default 1) on 127.0.0.1:19092, or
runs one of its command line tools.

  --version V  start another release
  --zookeeper  use ZooKeeper, as releases before 3.3 always do

example: ./dev kafka up 3
TEXT
}

show_help_if_asked "${1:-}"  # a tool has its own help
select_toolchain
install_packages jre
exec python3 -m klammtest.kafka "$@"
