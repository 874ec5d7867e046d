# shellcheck shell=bash
# PostgreSQL with two replicas, and a load of jobs in a table, for bench-peers.
# A commit is synced on two of three servers, as in Parley. The load is pgbench without a pooler: an insert,
# an update with SKIP LOCKED, and a delete. Only deleted jobs count. The load turns off sequential scans,
# bitmap scans and its table's autovacuum. The CPU time includes starting a process for each client.
# shellcheck disable=SC2154,SC2034

# Debian has the server's programs there. Its clients are those of the newest version too.
PATH+=:$(printf '%s\n' /usr/lib/postgresql/*/bin | sort --version-sort | tail -n 1)

# as_postgres COMMAND...: replaces the shell with a command. The server refuses to run as root.
as_postgres() {
    cd /
    ((EUID != 0)) || set -- setpriv --reuid nobody --regid nogroup --clear-groups "$@"
    exec "$@"
}

# start_postgres_server NODE OPTION...
start_postgres_server() {
    as_postgres postgres -D "$data/postgres/$1" -p "$(port "8$1" 0)" -h 127.0.0.1 -k '' \
        -c max_connections=200 -c shared_buffers=512MB "${@:2}" >"$work/postgres$1.log" 2>&1 &
    pids[postgres$1]=$!
}

sql() { psql "${postgres[@]}" --no-psqlrc --quiet --no-align --tuples-only --command "$1" postgres; }

# wait_for_sql CONDITION
wait_for_sql() {
    local tries=300
    until [[ $(sql "select $1" 2>&1) == t ]]; do
        ((--tries)) || die "PostgreSQL is not ready: $(tail -n 3 "$work"/postgres*.log)"
        sleep 0.1
    done
}

# A commit waits until the primary and either replica have synced it.
start_postgres() {
    local node
    postgres=(--host 127.0.0.1 --port "$(port 81 0)" --username bench)
    mkdir "$data/postgres"
    ((EUID != 0)) || { chmod o+x "$work" "$data" && chown nobody "$data/postgres"; }
    (as_postgres initdb --username bench "$data/postgres/1") >"$work/postgres1.log" 2>&1 ||
        die "initdb has failed: $(tail -n 3 "$work/postgres1.log")"
    start_postgres_server 1 -c 'synchronous_standby_names=ANY 1 (*)'
    wait_for_sql true
    for node in 2 3; do
        (as_postgres pg_basebackup "${postgres[@]}" --write-recovery-conf --checkpoint fast \
            --pgdata "$data/postgres/$node")
        start_postgres_server "$node"
    done
    wait_for_sql "count(*) = 2 from pg_stat_replication where sync_state = 'quorum'"
    # Autovacuum would run during the turns of the other side, so the load empties the table instead.
    sql 'create table jobs (id bigserial primary key, queue int, data text, taken timestamptz)
             with (autovacuum_enabled = false);
         create index on jobs (queue, id) where taken is null'
    cat >"$work/job.sql" <<END
\\set queue :client_id % 16
insert into jobs (queue, data) values (:queue, '$value');
with job as (
    update jobs set taken = now() where id = (
        select id from jobs where queue = :queue and taken is null order by id limit 1 for update skip locked)
    returning id, data)
select coalesce(max(id), 0) as id, coalesce(max(data), '') as data from job \\gset
delete from jobs where id = :id;
END
    note_version postgres postgres --version
}

# SIGKILL would leave its shared memory behind.
stop_postgres() {
    local node
    for node in "${nodes[@]}"; do
        [[ -n ${pids[postgres$node]:-} ]] || continue
        kill -QUIT "${pids[postgres$node]}" && wait "${pids[postgres$node]}" || true
        unset "pids[postgres$node]"
    done
}

# postgres_jobs CLIENTS: each deleted job counts as three requests. With SKIP LOCKED, a client
# sometimes finds none. The first two seconds are for connecting and warming up.
postgres_jobs() {
    local TIMEFORMAT='%R %U %S'
    sql 'truncate jobs restart identity' || return
    # The table looks empty to the planner, which would otherwise scan all of its dead rows for each job.
    { time PGOPTIONS='-c enable_seqscan=off -c enable_bitmapscan=off' pgbench "${postgres[@]}" --no-vacuum \
        --protocol prepared --client "$1" --time $((seconds + 3)) --progress 1 --file "$work/job.sql" \
        postgres >"$work/pgbench" 2>&1; } 2>"$work/time" || die "$(tail -n 1 "$work/pgbench")"
    awk -v sent="$(sql 'select last_value from jobs_id_seq')" -v left="$(sql 'select count(*) from jobs')" \
        -v cores="$(awk '{ print ($2 + $3) / $1 }' "$work/time")" '
        $1 == "progress:" && $2 > 2.5 { sum += $4; count++ }
        END {
            if (!count || left >= sent) exit 1
            printf "{\"answers\":%d,\"per_s\":%.0f,\"cpu_cores\":%s}\n",
                3 * (sent - left), 3 * sum / count * (sent - left) / sent, cores
        }' "$work/pgbench" || die "PostgreSQL has finished no job"
}
