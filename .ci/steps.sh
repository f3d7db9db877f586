# shellcheck shell=bash
# The environment and the steps of .ci/run and .ci/full. The test lint.tiers reads their lines that start with `step ./dev test`.
export CI=true  # a peer that is missing is a failure, not a skipped test
export KLAMM_ENV=system
export KLAMM_WERROR=ON  # the presets then treat warnings as errors
mkdir -p build
: >build/times.txt
steps=0
failed=()  # by step number

# step COMMAND...: later steps still run after a failure, so that one run shows everything.
step() {
  local began=$SECONDS
  echo "+ $*"
  steps=$((steps + 1))
  "$@" &> >(tee "build/step-$steps.log") || failed[steps]="$*"
  printf '%6d s  %s\n' $((SECONDS - began)) "$*" >>build/times.txt
}

# CMake lists the optional libraries that it has not found. Their tests would be skipped.
all_features_are_on() {
  local tree
  for tree in debug release asan tsan; do
    if grep -sH . "build/$tree/missing.txt"; then return 1; fi
  done
}

# report: prints the slowest steps and the failed ones. Fails if a step has failed.
report() {
  local number
  echo "The 20 slowest steps of $((SECONDS / 60)) min $((SECONDS % 60)) s:"
  sort -rn build/times.txt | sed -n 1,20p  # reads to the end: pipefail would report a closed pipe
  for number in "${!failed[@]}"; do  # the end of a long log is what people read
    tail -n 15 "build/step-$number.log"
    echo "FAILED: ${failed[number]}"
  done
  [ ${#failed[@]} -eq 0 ]
}
