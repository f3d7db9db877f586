#!/usr/bin/env bash
# steps.sh COMMANDS: runs a setup, a program or a check of cases.py in the run's directory, with these functions.
set -euo pipefail
cd "$KLAMM_RUN_DIR"

# create PARTITIONS TOPIC...
create() {
  for topic in "${@:2}"; do klamm topics --create --topic "$topic" --partitions "$1" >/dev/null; done
}

# Prints nine orders, each as KEY VALUE. With two partitions, both get some.
orders() { printf '%s\n' 'ann 1' 'bob 2' 'kim 3' 'ann 4' 'bob 5' 'kim 6' 'ann 7' 'bob 8' 'kim 9'; }

# fill PARTITIONS: stores its input in the new topic orders.
fill() {
  create "$1" orders
  klamm send orders --key-separator ' ' >/dev/null
}

# records TOPIC [FORMAT]
records() { klamm tail "$1" --from-beginning --raw --format "${2:-%k %s}\n"; }

# uncommitted GROUP: prints how many of the nine orders the group has not committed.
uncommitted() {
  { klamm consumer-groups --describe --group "$1" 2>/dev/null || true; } | awk '$2 == "orders" { sum += $4 } END { print 9 - sum }'
}

# exactly_once COMMAND...: the input must have the lines that COMMAND prints, in the same order for each first word.
exactly_once() {
  sort -s -k1,1 >actual
  "$@" | sort -s -k1,1 | diff - actual || ! echo 'WRONG RECORDS: < is missing, > is extra'
}

at_least_once() { awk '!seen[$0]++' | exactly_once "$@"; }

# Succeeds if the client library should hide this run's fault from the program.
is_transient() { [[ $KLAMM_FAULT =~ ^(none|lose-|kill-node) ]]; }

# Allows duplicates only after a fault that makes the program repeat its work.
once_unless_repeated() { if is_transient; then exactly_once "$@"; else at_least_once "$@"; fi; }

# Prints orders with the plans of klamm-processing-peer. Three become dead letters.
plans() { printf '%s\n' 'ann k:1' 'bob r:2' 'kim :3' 'ann :4' 'bob kk:5' 'kim broken' 'ann kkk:7' 'bob :8' 'kim :9'; }
good_plans() { records orders '%k %p %o %s' | grep -E ' k?k?:' | cut -d' ' -f1-3 | tr ' ' "$1"; }
bad_plans() { plans | grep -vE ' k?k?:'; }

# check_plans SEPARATOR: checks the file `out` and the dead letters. With a space, each key must also keep its order.
check_plans() {
  grep ^done out | cut -d' ' -f3-5 | tr ' ' "$1" | once_unless_repeated good_plans "$1"
  records orders-dlt | once_unless_repeated bad_plans
}

# order_ids TOPIC...
order_ids() { for topic; do records "$topic"; done | grep -ao '<[0-9]>'; }

# The shop promises an invoice or a dead letter for each order. Only a lasting error may make a good order a dead letter.
check_shop() {
  order_ids invoices orders.billing.dlq | once_unless_repeated printf '<%s>\n' 1 2 3
  [[ $KLAMM_FAULT = 'reject-long Produce'* ]] && return
  order_ids invoices | once_unless_repeated printf '<%s>\n' 1 3
  order_ids orders.billing.dlq | once_unless_repeated echo '<2>'
}

# The tutorial's service promises the same. Each of its orders has a customer of its own.
check_billing() {
  { records invoices %k && records orders.billing.dlq %k; } | once_unless_repeated records orders %k
  [[ $KLAMM_FAULT = 'reject-long Produce'* ]] && return
  records orders.billing.dlq | once_unless_repeated echo 'bob 2 water'
}

# Sends three lines to asio-server. Appends OFFSET LINE to the file `out` for each that the server calls stored.
call_asio_server() {
  exec 4< <(exec asio-server "$KLAMM_BOOTSTRAP" orders 0)
  local server=$!
  read -r _ _ _ port <&4
  exec 3<>"/dev/tcp/127.0.0.1/$port"
  for line in 1 2 3; do
    until echo "$line" >&3 && read -r result _ _ offset <&3 && [ "$result" = stored ]; do kill -0 "$server"; done
    echo "$offset $line" >>out
  done
  kill "$server"
  wait "$server"
}

eval "$1"
