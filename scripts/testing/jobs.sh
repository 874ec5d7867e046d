# shellcheck shell=bash
# Runs the jobs of scripts/test in the background, and reports their progress and results.
# The caller sets `full_log`, the file that gets all output.
# shellcheck disable=SC2154

work=$(mktemp -d)
# The names of all jobs, in the order of their start.
job_names=()
# The jobs that are running, by name.
declare -A pids=() started=()
failures=0
total=0
# How Swift Testing reports a test that has passed. Group 1 is its name, and group 3 its seconds.
passed_test='^.{0,4} Test (".*"|\w+\(\S*\))( with [0-9]+ test cases?)? passed after ([0-9.]+) seconds'

clean_up() {
    local pid name
    # SIGINT lets pytest tear down its fixtures.
    for pid in $(jobs -pr); do kill -INT "$pid" 2>/dev/null || true; done
    wait
    for name in "${!pids[@]}"; do keep_log "$name"; done
    rm -rf "$work"
}
trap clean_up EXIT

# start NAME MINUTES COMMAND...: runs a job in the background. 0 minutes means no timeout.
start() {
    touch "$work/$1.log"
    # The shell would make a background job ignore SIGINT.
    env --default-signal=INT timeout --signal=INT --kill-after=30 "$2m" "${@:3}" \
        </dev/null &>>"$work/$1.log" &
    pids[$1]=$!
    started[$1]=$SECONDS
    job_names+=("$1")
}

is_running() { [[ -v pids[$1] ]] && kill -0 "${pids[$1]}" 2>/dev/null; }

# A job's output so far. The build may have written it for a terminal.
output_of() { sed -E 's/\x1b\[[0-9;]*[A-Za-z]//g; s/\r$//; s/\r/\n/g' "$work/$1.log"; }

keep_log() { { say "== $1" && output_of "$1"; } >>"$full_log"; }

# --- Output ----------------------------------------------------------------------------------

minutes() { printf '%d:%02d' $(($1 / 60)) $(($1 % 60)); }

# How many tests of a job have passed. Pytest says so only at its end.
count_passed() {
    local count
    count=$(sed -nE 's/^(.* )?([0-9]+) passed.* in [0-9].*/\2/p' "$work/$1.log" | tail -n 1)
    say "${count:-$(grep -acE "$passed_test" "$work/$1.log")}"
}

# What a running job has last said about its progress, or else how many tests have passed.
progress_of() {
    local progress
    progress=$(output_of "$1" | sed -nE -e 's/^Seeds: (.* of [0-9]+) done/\1 seeds/p' \
        -e 's|^\[([0-9]+)/([0-9]+)\] .*|step \1 of \2|p' -e 's/.*\[ *([0-9]+%)\]$/\1/p' | tail -n 1)
    say "${progress:-$(count_passed "$1" | sed '/^0$/d; s/$/ tests/')}"
}

# A terminal gets one line that is overwritten, and a file gets a line every minute.
show_progress() {
    local name progress line="" interval=60
    if [[ -t 1 ]]; then interval=2; fi
    ((SECONDS >= ${shown:-0} + interval)) || return 0
    shown=$SECONDS
    for name in "${job_names[@]}"; do
        is_running "$name" || continue
        progress=$(progress_of "$name")
        line+="${line:+; }$name${progress:+: $progress}"
    done
    line="[$(minutes "$SECONDS")] $line"
    if [[ -t 1 ]]; then printf '\r\e[K%s' "${line:0:$(($(tput cols 2>/dev/null || say 80) - 1))}"; else say "$line"; fi
}

# Prints a job's output without the tests that passed, and if it is still long, only its two ends
# and the errors.
show_failures() {
    local passed='^.{0,4} (Test|Suite) .* (started|passed after [0-9.]+ seconds)\.$'
    local skipped='^.{0,4} (Test|Suite) .* skipped: "it is a long test"|^.{0,4} (Testing Library Version|Target Platform):'
    local progress='^Seeds: |^\[[0-9]+/[0-9]+\] |^remark: |^[.sFE]+ *\[ *[0-9]+%\]$|^[0-9.]+s (setup|call|teardown) '
    output_of "$1" | grep -avE "$passed|$skipped|$progress" | awk '
        { line[NR] = "    " substr($0, 1, 2000) }
        END {
            for (n = 1; n <= NR; n++) {
                if (n == 151 && NR > 200) print "    [only errors until the last 50 lines]"
                isError = line[n] ~ /error: |recorded an issue|parley-sim replay|^ *(FAILED|ERROR|E) /
                if (n <= 150 || n > NR - 50 || isError && errors++ < 200) print line[n]
            }
        }' || true
}

# Prints the last Swift tests that have started and not ended, as after a trap or a timeout.
show_unfinished() {
    output_of "$1" | sed -nE -e '/^.{0,4} Test (run|case) /d' -e 's/^.{0,4} Test (.*) started\.$/+\1/p' \
        -e 's/^.{0,4} Test (".*"|\w+\(\S*\))( with .*)? (passed|failed) after .*/-\1/p' | awk '
        { name = substr($0, 2); running[name] += /^\+/ ? 1 : -1; if (/^\+/) names[NR] = name }
        END { for (n = 1; n <= NR; n++) if (n in names && running[names[n]] > 0) print "    unfinished: " names[n] }' |
        tail -n 10
}

# Repeats the first failures at the end of the output, where a reader of a long log looks first.
list_failed() {
    local failed=' recorded an issue |^(FAILED|ERROR) |: error: '
    grep -aE -m 10 "$failed" "$full_log" | cut -c -400 | sed 's/^/    /' || true
}

# list_slowest NAME...: the seconds and names of the slowest tests of each of these jobs.
list_slowest() {
    local name
    for name in "$@"; do
        say "== The slowest tests of $name, in seconds"
        output_of "$name" | sed -nE -e "s/$passed_test.*/\\3 \\1/p" \
            -e 's/^([0-9.]+)s (setup|call|teardown) +(.*)/\1 \3 (\2)/p' |
            sort -rn | awk 'NR <= 15 { seconds = $1; $1 = ""; printf "%6.1f %s\n", seconds, $0 }'
    done
}

# --- Results ---------------------------------------------------------------------------------

# True if each run of Swift Testing has reported its end. Its exit code alone could come from a test.
has_summaries() {
    local log=$work/$1.log
    [[ $(grep -ac ' Test run started\.' "$log") == "$(grep -acE ' Test run with .* passed after ' "$log")" ]]
}

# Prints the result of a job that has ended. A part that runs no test has failed.
finish() {
    local name=$1 code=0 count result
    wait "${pids[$name]}" || code=$?
    unset "pids[$name]"
    keep_log "$name"
    # The first test that needs a missing installation tries again, and reports the error.
    [[ $name != installations ]] || return 0
    count=$(count_passed "$name")
    total=$((total + count))
    if ((code == 124 || code == 137)); then
        result="FAILED, timed out"
    elif ((code != 0)); then
        result="FAILED, exit code $code"
    elif [[ $name == build ]]; then
        result="done"
    elif ! has_summaries "$name"; then
        result="FAILED, a test has ended its process"
    elif ((count == 0)); then
        result="FAILED, no test was run"
    else
        result="$count tests passed"
    fi
    [[ ! -t 1 ]] || printf '\r\e[K'
    say "$name: $result ($(minutes $((SECONDS - ${started[$name]}))))"
    [[ $result == FAILED* ]] || return 0
    failures=$((failures + 1))
    show_failures "$name"
    show_unfinished "$name"
}

# await NAME...: reports each of these jobs when it ends.
await() {
    local name remaining
    while true; do
        remaining=0
        for name in "$@"; do
            if is_running "$name"; then
                remaining=$((remaining + 1))
            elif [[ -v pids[$name] ]]; then
                finish "$name"
            fi
        done
        ((remaining)) || return 0
        show_progress
        sleep 0.5
    done
}
