# Prints the name, the exit status and the length in units of each kind of wait.
export LC_ALL=C
unit=$1

run() {
  local began=${EPOCHREALTIME/./}
  eval "$2"
  echo "$1 $? $(awk "BEGIN { print $((${EPOCHREALTIME/./} - began)) / 1e6 / $unit }")"
}

run sleep 'sleep $unit'
run read 'read -t $unit <> <(:)'
run timeout 'timeout $unit sleep infinity'
run background 'sleep $unit & sleep $unit & wait'
run pipeline '(sleep $unit; echo) | cat >/dev/null'
run trap '(trap "kill \$!; exit 9" USR1; self=$BASHPID; (sleep $unit; kill -USR1 $self) & sleep infinity & wait)'
run exec '(exec env A=b sleep $unit)'
