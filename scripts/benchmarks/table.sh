# shellcheck shell=bash
# The table of bench-peers. A line of $work/results has the row, the side, the rate, p50, p99, the servers'
# CPU time, the load's share of a core, and the round.
# shellcheck disable=SC2154

print_table() {
    say
    say "Medians of $rounds rounds of $seconds s. A ratio is Parley's figure divided by the other one of the same round."
    say "CPU is the time that all servers together took per response, and load is that of the clients."
    say
    awk -F '\t' -v rounds="$rounds" '
        function median(list, part, n, i, j, value) {
            n = split(list, part, " ")
            for (i = 2; i <= n; i++) {
                value = part[i]
                for (j = i; j > 1 && part[j - 1] + 0 > value + 0; j--) part[j] = part[j - 1]
                part[j] = value
            }
            return n % 2 ? part[(n + 1) / 2] : n ? (part[n / 2] + part[n / 2 + 1]) / 2 : ""
        }
        function cell(format, value) { printf "%10s", value == "" ? "-" : sprintf(format, value) }
        function figures(row, name, column, round, list) {
            for (round = 1; round <= rounds; round++) list = list " " values[row, name, column, round]
            return list
        }
        # A round in which either side has failed has no ratio.
        function ratios(row, name, column, round, own, other, list) {
            for (round = 1; round <= rounds; round++) {
                own = values[row, "Parley", column, round]
                other = values[row, name, column, round]
                if (own != "" && other + 0 > 0) list = list " " own / other
            }
            return list
        }
        function side(row, name, column) {
            printf "  %-40s", name
            for (column = 3; column <= 7; column++)
                cell(column == 4 || column == 5 ? "%.2f" : "%.0f", median(figures(row, name, column)))
            load = median(figures(row, name, 8))
            if (load > 0.8) printf "  the load took %.0f %% of a core", 100 * load
            print ""
        }
        function versus(row, name, column) {
            if (!((row, name) in measured)) return
            side(row, name)
            printf "  %-40s", "  ratio"
            for (column = 3; column <= 7; column++) cell("%.2f", median(ratios(row, name, column)))
            print ""
        }
        !seen[$1]++ { rows[++count] = $1 }
        $2 != "Parley" && $2 != "OTHER_NODE" { peer[$1] = $2 }
        {
            measured[$1, $2] = 1
            $9 = $8
            $8 = $7
            $7 = $3 > 0 ? $8 * 1e6 / $3 : ""
            for (i = 3; i <= 8; i++) values[$1, $2, i, $9] = $i
        }
        END {
            printf "%-42s%10s%10s%10s    CPU µs   load µs\n", "", "per second", "p50 ms", "p99 ms"
            for (r = 1; r <= count; r++) {
                print rows[r]
                side(rows[r], "Parley")
                versus(rows[r], peer[rows[r]])
                versus(rows[r], "OTHER_NODE")
            }
        }' "$work/results"
}
