// The random choices that the seeds of several mixes or subjects have in common.

extension Mix {
    /// What the seeds of the mix draw before their subjects do.
    var draws: Draws {
        switch self {
        case .swarm, .network, .members: Self.general
        case .crash: Self.crashing
        case .disk: Self.damaged
        case .calm: Self.withoutFaults
        case .bytes: Self.encoded
        case .rare: Self.stretched
        case .clusters: Self.federated
        case .hour: Self.defaults
        }
    }

    private static let general: Draws = "@general"
    private static let crashing: Draws = "@general; @restarts"
    private static let damaged: Draws = """
        @general; @restarts
        33% @disks
        """
    private static let withoutFaults: Draws = """
        @short; @cluster; @minimal-limits
        15% @bytes
        """
    private static let encoded: Draws =
        "@short; @cluster; @minimal-limits; @disturbances; @bytes; @garbage"
    private static let stretched: Draws = "@cluster; @minimal-limits; @disturbances"
    private static let federated: Draws = """
        @cluster; nodes 1/3/3; tokens no; combined no
        33% tokens yes
        25% vanishes yes
        25% restore-bytes 4K<<64K
        8% cramped-rooms 1..5
        8% cramped-members 1..3
        """
    private static let defaults: Draws = "@timing"
}

/// The draws that several mixes or subjects use. Times are those of a long seed.
let sharedDraws: KeyValuePairs<String, Draws> = [
    "general": """
    @short; @cluster; @minimal-limits; @disturbances
    17% @bytes; @garbage
    """,
    "short": "for 4s; settling 1.1s; pace 9..12",
    "cluster": """
    nodes 1/1/2/3/3/3/3/3/3/3/3/3/3/3/4/5
    @timing; @limits; @packs; @clients
    10% @minimal-driver
    25% @tiny-limits
    50% @service-limits
    """,
    "timing": """
    heartbeat 60ms..160ms; election-from 200ms..700ms; election-to 400ms..1300ms
    read-lease 1s; disk-stall 600ms..2500ms; tick-lateness 1us<<4096us
    latency 20us..1ms; jitter 16us<<16384us; disk-latency 20us..2ms; disk-jitter 16us<<8192us
    """,
    "clients": """
    50% bursts yes
    50% combined yes
    66% erratic-chat yes
    66% chat-updates yes
    12% leaves yes
    8% tokens yes; @callers
    33% varied-sizes yes
    near-repeats yes
    80% libraries yes
    """,
    "bytes": """
    bytes yes
    66% http yes
    50% ping 1s..8s
    80% tokens yes; @callers
    """,
    "garbage": "50% garbage 128<<4096",
    // What keeps a run from being calm, although it is no fault of a host or a link.
    "disturbances": """
    8% cramped 1K<<16K
    6% cramped-rooms 1..5
    6% cramped-members 1..3
    8% @upgrade
    25% vanishes yes
    25% restore-bytes 4K<<64K
    8% work-per-entry 1..11
    16% slice 1..3
    12% @expensive-work
    """,
    "upgrade": """
    upgrades yes; upgrade-delay 0s..4s
    50% rollout 3s..12s
    """,

    // MARK: Limits

    "limits": """
    66% @frequent-snapshots
    40% request-timeout 900ms..4s
    33% inflight 1..8
    33% inflight-bytes 512<<16K
    33% append-bytes 256<<8K
    25% uncommitted 2K<<32K
    33% history 4<<128; history-bytes 2K<<128K
    25% node-session 4s..15s; client-session 3s..30s; client-sessions 3..19
    20% pending 2..29
    25% backlog 512<<8K
    33% image-bytes 2000..40000
    33% apply-batch 1..19
    50% checkpoint 4<<256
    33% join-history 0..19
    50% segment 1K<<64K
    33% commands-per-entry 2..3
    50% history-batch 1..11
    33% history-per-tick 2..39
    33% outbox 4..39
    33% block-length 2/2/3/4/5/12
    12% @idle-members
    20% short-history 4<<128 | short-history 4<<128; @aging-history
    """,
    "frequent-snapshots": """
    snapshot-log 2K<<128K; snapshot-part 64<<64K
    trailing 0 | trailing 1K<<32K
    """,
    "idle-members": """
    inactivity 500ms..4s; cleanup 100ms..2s
    33% rate 3..19; rate-burst 2..19
    """,
    "aging-history": """
    short-history-age 1s..20s
    33% history-age 40s
    """,
    "tiny-limits": """
    33% proposal-retry 50ms..1s
    33% pending-bytes 256<<8K
    33% drain-span 0ms..9ms
    33% outcomes 1..23
    33% message-keys 1..59
    33% message-key-life 2s..20s
    12% more-rooms 4..11
    66% shared-users yes | shared-message-ids yes  # Both would make two messages count as one.
    """,
    // They shorten answers and split work, but do not keep the cluster from serving.
    "service-limits": """
    50% expiries 1..3
    50% lock-owners 1..3
    50% lock-query-owners 1..3
    50% lock-page 1..3
    50% cache-page 1..4
    50% prefix-page 1..6
    50% answer-bytes 1<<64
    50% cache-removals 1..4
    50% register-block 0..399
    50% idempotency-key-life 3s..30s
    50% idempotency-keys 1..23
    50% queue-work-per-entry 1..3
    50% deduplication-window 1s..20s
    50% idle-queue-life 1ms..5s
    50% recent-result-life 1ms..5s
    50% recent-result-bytes 1K<<8K
    50% schedule-grace 0s..3s
    50% scheduled-job-limit 1<<16
    50% late-answer-life 0s..5s
    50% late-answer-bytes 0..23
    50% late-answer-total 0..599
    """,
    "minimal-limits": """
    16% image-bytes 32..511
    33% image-quota 1000..2900
    33% upload-expiry 2s..15s
    33% image-stall 500ms..3s
    50% image-page 1..3
    33% image-copies 1..3
    33% image-batch 1..3
    25% log-batch 1<<512
    20% @one-minimum
    8% @one-minimum
    """,
    "one-minimum": """
    read-lease 1us..3us | read-lease 1ms..89ms | inflight-bytes 1..3 | append-bytes 1..3
    | uncommitted 256/512/768 | segment 1..3; snapshot-log 1K..3K; trailing 0..511
    | snapshot-log 1..3; trailing 0..511 | snapshot-log 2K<<8K; snapshot-part 1..3
    | history 1..3; history-block 1..199 | client-sessions 2..4 | pending 1..3 | backlog 1..3
    | checkpoint 2..4 | apply-batch 1..3
    """,
    "callers": """
    50% caller-uploads 1..2
    25% caller-rate 3..9; user-rate 1..4 | caller-rate 10..19; user-rate 5..9
    25% caller-connections 1
    85% @expensive-work
    """,
    "expensive-work": """
    work-unit 256us/512us
    33% lends-spare-work no
    """,

    // MARK: Storage

    // The sizes of production's storage, small enough for a short run to reach them.
    "packs": """
    log-tail 256<<32K; block-cache 256<<8K; block-idle 16ms<<4096ms
    history-block 128<<8K; job-block 2<<128; page 128/256/512/4096
    25% log-tail 1
    25% block-cache 1
    25% block-idle 0s
    50% erasure-delay 500ms..20s
    15% backups 3s..15s
    """,
    // A program that drives `Node` without packs, and leaves off what it need not support.
    "minimal-driver": """
    block-cache 0; job-block 1024M; caller-work 0; reports-pauses no; acknowledges-commits yes/no
    50% log-tail 0; restore-bytes 0; erasure-delay 0s
    33% commands-per-entry 1
    25% read-lease 0s
    """,
    "application": "archive 2K<<16K | archive 2K<<16K | stream 2K<<16K | backlog-jobs 2K<<16K",

    // MARK: Faults

    "messages": """
    50% loss 16<<8192
    50% duplicate 16<<8192
    50% reorder 16<<8192
    50% late 8<<1024; lateness 64ms<<4096ms
    25% echo 16<<2048
    """,
    "links": """
    longest-cut 500ms..8s
    40% partition 1.5s..25s
    40% oneWayPartition 1.5s..25s
    40% partialPartition 1.5s..25s
    40% linkClogged 1.5s..25s
    40% linkReset 1.5s..25s
    40% clientReset 1.5s..25s
    40% clientUnreachable 1.5s..25s
    """,
    "processes": """
    longest-downtime 50ms..8s; longest-pause 200ms..5s
    40% crash 1.5s..25s
    40% crashMidStep 1.5s..25s
    40% crashOfAll 1.5s..25s
    40% pause 1.5s..25s
    40% slowNode 1.5s..25s
    40% drain 1.5s..25s
    """,
    "disks": """
    longest-stall 300ms..6s
    40% diskSlow 1.5s..25s
    40% diskStall 1.5s..25s
    40% syncFailed 1.5s..25s
    40% diskFull 1.5s..25s
    25% bitRot 30s
    25% writeMisdirected 30s
    25% tailRot 10s
    """,
    "clocks": """
    drift 16<<16384
    66% wallJump 1.5s..25s
    """,
    "restarts": """
    longest-downtime 50ms..4s
    crash 3s..14s | crashMidStep 2s..10s | drain 3s..14s | crash 5s..20s; crashOfAll 8s..25s
    """,
    // The faults that change the leader are listed twice.
    "one-fault": """
    longest-downtime 50ms..6s; longest-pause 200ms..8s; longest-cut 500ms..8s
    longest-stall 300ms..6s
    loss 256<<4096 | duplicate 256<<4096 | reorder 256<<4096 | echo 128<<2048
    | late 64<<1024; lateness 64ms<<4096ms | partition 2s..14s | partition 2s..14s
    | oneWayPartition 2s..14s | partialPartition 2s..14s | linkClogged 2s..14s | linkReset 2s..14s
    | clientReset 2s..14s | clientUnreachable 2s..14s | crash 2s..14s | crash 2s..14s
    | crashMidStep 2s..14s | crashMidStep 2s..14s | crashOfAll 2s..14s | pause 2s..14s
    | pause 2s..14s | slowNode 2s..14s | drain 2s..14s | drain 2s..14s | diskSlow 2s..14s
    | diskStall 2s..14s | syncFailed 2s..14s | diskFull 2s..14s | tailRot 2s..14s; crash 2s..14s
    | drift 1024<<16384 | wallJump 2s..14s | wiped 2s..14s | transfer 2s..14s | transfer 2s..14s
    | setBack 2s..14s
    """,
    "failing-steps": """
    50% failing +log-write
    50% failing +snapshot-save
    50% failing +compaction
    50% failing +snapshot-transfer
    50% failing +recovery
    50% failing +index-write
    50% failing +rare-path
    50% failing +operator-command
    50% failing +repair
    50% failing +block-request
    """,
    "failing-images": """
    image-failures 1024<<16384
    33% failing +image-write
    33% failing +image-read
    33% failing +image-name
    33% failing +image-stall
    33% failing +image-rot
    33% failing +image-loss
    15% image-capacity 128<<2K
    """,
]
