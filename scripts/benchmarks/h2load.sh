# shellcheck shell=bash
# Loads with h2load, for bench-peers.
# shellcheck disable=SC2154

# run_h2load URL OPTION...: posts $work/body on one connection, for a second of warm-up and then `seconds`.
run_h2load() {
    local TIMEFORMAT='%R %U %S'
    : >"$work/requests"
    { time h2load --clients 1 --duration $((seconds + 1)) --data "$work/body" --log-file "$work/requests" \
        "${@:2}" "$1" >"$work/h2load"; } 2>"$work/time" || return
    grep -q ' 0 failed, 0 errored' "$work/h2load" || die "h2load: $(grep ^requests: "$work/h2load")"
}

# report_h2load STORED: prints the results, if the server has stored at least as many writes as it has answered.
report_h2load() {
    (($1 > 0 && $1 >= $(wc -l <"$work/requests"))) || die "only $1 of the writes were stored"
    # A line has the start, the status and the duration, in microseconds.
    awk 'NR == 1 { start = $1 } $1 + $3 >= start + 1e6 { print $3 / 1000 }' "$work/requests" | sort -n |
        awk -v stored="$1" -v seconds="$seconds" -v cores="$(awk '{ print ($2 + $3) / $1 }' "$work/time")" '
            { took[NR] = $1 }
            END {
                printf "{\"answers\":%d,\"per_s\":%.0f,\"p50\":%s,\"p99\":%s,\"cpu_cores\":%s}\n",
                    stored, NR / seconds, took[int(NR * 0.5) + 1], took[int(NR * 0.99) + 1], cores
            }'
}

# lone_sends GROUP: one client sends jobs to the leader, one at a time.
lone_sends() {
    local queue
    queue=http://127.0.0.1:$(port "$1$(leader_of "$1")" 2)/queue/lone
    printf '{"data":"%s"}' "$value" >"$work/body"
    run_h2load "$queue" --h1 || return
    report_h2load "$(curl --silent --fail --request DELETE "$queue" | json_field count)"
}
