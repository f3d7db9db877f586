# shellcheck shell=bash
# Builds and runs what klamm_test declares (tests/suites.cmake): the suites, and the long forms.

# In tests, a failed check or an illegal state transition aborts the broker or tool.
abort_on_bugs() { export KLAMM_ABORT_ON_BUG=1; }

# run_tests PRESET [SELECTOR]: runs the selected suites and exits. If PRESET is empty, each suite runs in the tree of its tier.
run_tests() {
  [ $# -le 2 ] || die "test takes one name; join several with |, as in 'unit.log|unit.raft'"
  local preset=$1 selector=${2:-quick} tree=build/${1:-debug} plan needs step failed=0
  abort_on_bugs
  configure "${preset:-debug}"
  [[ -x $tree/bin/unit_base || $selector$preset != quick ]] || say "the first run compiles the tests: 5 to 15 minutes on two cores"
  plan=$(python3 packaging/dev/suites.py plan "$tree" "$selector" "$preset")
  read -ra needs <<<"$plan"  # its first line
  install_packages "${needs[@]}"
  set -m  # a process group of its own, so that a failed build stops the whole download
  fetch "${needs[@]}" </dev/null >build/peers.log 2>&1 &
  set +m
  fetching=$!
  trap 'kill -- "-$fetching" 2>/dev/null || true' EXIT
  while read -ra step <&3; do build "${step[@]}"; done 3<<<"${plan#*$'\n'}"
  wait "$fetching" || { cat build/peers.log >&2; die "could not fetch the programs that the tests need: ${needs[*]}"; }
  export KLAMM_SHORT_LIVED_KAFKA=1  # JVM options for a quick start
  rm -rf build/stuck
  python3 packaging/dev/suites.py run "$tree" "$selector" "$preset" || failed=$?
  if [ -d build/stuck ]; then say "some commands took far too long:"; cat build/stuck/*.txt >&2; fi
  [ "$selector" != quick ] || echo "./dev test all adds the simulations, Apache Kafka, other clients, packages, guides and mutants (over an hour)."
  exit "$failed"
}

long_forms=build/release/long_forms.txt  # each line is NAME|PRESET|TARGETS|NEEDS|COMMAND|DESCRIPTION

# The subshell keeps this tree's toolchain away from the long forms that choose another one.
update_long_forms() (
  select_toolchain
  configure release
)

# find_long_form NAME: prints its line, or nothing.
find_long_form() { awk -F '|' -v name="$1" '$1 == name' "$long_forms"; }

# list_long_forms stress|bench
list_long_forms() {
  case $1 in
    stress) awk -F '|' '!/^bench[.]/ { printf "  %-42s %s\n", $1, $6 }' "$long_forms" ;;
    bench) awk -F '|' '/^bench[.]/ { printf "  %-12s %s\n", substr($1, length("bench.") + 1), $6 }' "$long_forms" ;;
  esac | LC_ALL=C sort
}

# run_long_form NAME ARGS...: fetches and builds what it needs, and replaces this process with its command.
run_long_form() {
  local fields preset targets needs command is_target=false
  IFS='|' read -ra fields <<<"$(find_long_form "$1")"
  shift
  preset=${fields[1]}
  IFS=';' read -ra targets <<<"${fields[2]}"
  IFS=';' read -ra needs <<<"${fields[3]}"
  IFS=';' read -ra command <<<"${fields[4]}"
  if [ ${#targets[@]} -eq 0 ]; then exec "${command[@]}" "$@"; fi
  if [[ " $* " == *" --kafka "* ]]; then needs+=(kafka); fi
  if [[ " ${targets[*]} " == *" ${command[0]} "* ]]; then
    is_target=true
    command[0]=build/$preset/bin/${command[0]}
  fi
  select_toolchain
  if $is_target || ! asks_for_help "$@"; then  # a script prints its help without a build
    provide "${needs[@]}"
    build "$preset" "${targets[@]}"
  fi
  exec "${command[@]}" "$@"
}
