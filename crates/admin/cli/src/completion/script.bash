# shellcheck shell=bash
# Completion of flotilla. The program splits the line, and prints each candidate as it must be typed.
_flotilla() {
    local program=${1/#\~\//$HOME/}
    type -P -- "$program" >/dev/null || program=flotilla
    mapfile -t COMPREPLY < <(
        _FLOTILLA_COMPLETE=bash "$program" -- "${COMP_LINE:0:COMP_POINT}" "$2" "${COMP_LINE:COMP_POINT}" 2>/dev/null </dev/null
    )
    if [[ ${COMPREPLY[0]-} == */ ]]; then
        compopt -o nospace 2>/dev/null
    fi
    return 0
}
complete -o bashdefault -F _flotilla flotilla
