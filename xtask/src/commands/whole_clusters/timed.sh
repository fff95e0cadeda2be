# timed COMMAND...: prints how many microseconds the command takes.
timed() { local begin=${EPOCHREALTIME/./}; "$@" >&2; echo $((${EPOCHREALTIME/./} - begin)); }
