// What seeds are about. To add a subject, add a row. `Draws` explains the notation, and times are
// those of a long seed, except for `for`, `settling` and `last-copy`.
extension Subject {
    /// What the clients of a seed do.
    package static let clients = [
        Subject(
            "everything", "Clients of all kinds together.",
            weight: 8, mixes: generalMixes + [.rare],
            reaches: "linearizability chat",
            draws: """
                25% sources yes; chat-updates yes
                25% @application
                8% tokens yes; greedy yes
                """),
        Subject(
            "pairs", "Two kinds of clients.",
            weight: 5, mixes: generalMixes + [.rare],
            reaches: "custody exclusion",
            draws: """
                focus +chat | focus +guests | focus +register | focus +lock | focus +queue
                focus +cache | focus +batch | focus +bulk | focus +member | focus +queue
                """),
        Subject(
            "registers", "A few registers are written, removed and listed.",
            weight: 3, mixes: generalMixes + [.rare],
            reaches: "linearizability register.removed register.list",
            draws: """
                focus register
                50% hot-spot yes
                33% cache-removals 1..2; register-block 0..99
                25% watchers 1..3
                """),
        Subject(
            "watches", "Iterators follow values, registers and prefixes while others change them.",
            weight: 4, mixes: generalMixes + [.rare],
            reaches: "watchers",
            draws: """
                focus cache | focus cache | focus register | focus cache,register
                watchers 2..4
                """),
        Subject(
            "locks", "Owners and waiters of a few locks.",
            weight: 8, mixes: generalMixes + [.rare],
            reaches: "exclusion waiting",
            draws: """
                focus lock
                50% hot-spot yes; combined yes
                """),
        Subject(
            "queues", "Jobs with all options on a few queues.",
            weight: 14, mixes: generalMixes + [.rare],
            reaches: "custody jobs groups throttle schedules retries",
            draws: """
                focus queue
                60% hot-spot yes; combined yes
                """),
        Subject(
            "schedules", "Schedules are due while their queue or the cluster is full.",
            weight: 2, mixes: [.swarm],
            reaches: "schedules stateLimitHit wallJump",
            draws: """
                focus queue; hot-spot yes
                50% scheduled-job-limit 1<<16
                80% cramped 1K<<16K
                50% wallJump 1.5s..8s
                """),
        Subject(
            "sources", "Sources and job keys on queues that are paused and purged.",
            weight: 6, mixes: generalMixes + [.rare],
            reaches: "sources keys",
            draws: """
                focus queue | focus chat
                sources yes; chat-updates yes
                """),
        Subject(
            "retries", "The calls of libraries, in a table that soon forgets their slots.",
            weight: 5, mixes: generalMixes + [.rare],
            reaches: "call attempt positionRequired",
            draws: """
                focus cache | focus register | focus lock | focus queue
                libraries yes; hot-spot yes
                idempotency-keys 1..3 | idempotency-key-life 1s..6s
                """),
        Subject(
            "cache", "Values, loads, counters and watches on a few keys.",
            weight: 7, mixes: generalMixes + [.rare],
            reaches: "freshness loads counters readAlone",
            draws: """
                focus cache
                50% hot-spot yes; combined yes
                """),
        Subject(
            "crawler", "Evictable values outgrow the state, beside locks, jobs and durable values.",
            weight: 3, mixes: generalMixes,
            reaches: "eviction",
            draws: """
                crawl 128K..192K; focus cache; focus +lock
                50% focus +queue
                50% expiries 1..3
                33% watchers 1..3
                """),
        Subject(
            "batches", "Batches across services, and idempotency keys that are used again.",
            weight: 4, mixes: generalMixes + [.rare],
            reaches: "all-or-nothing batch.keyReused",
            draws: "focus batch"),
        Subject(
            "bulks", "Bulks across services, which may take many entries.",
            weight: 2, mixes: generalMixes + [.rare],
            reaches: "bulk-order",
            draws: """
                focus bulk
                33% work-per-entry 1..11
                """),
        Subject(
            "chat", "Members who send, leave, return and fall idle.",
            weight: 5, mixes: generalMixes + [.rare],
            reaches: "chat rejoinSince idleMemberRemoved",
            draws: """
                focus chat; chat-updates no
                40% @idle-members
                25% chat-bursts yes
                33% hot-spot yes
                25% kept-history 16<<128; history 1..4; history-block 128<<512
                """),
        Subject(
            "moderation",
            "A backend edits messages and changes rooms, roles and bans, and clients follow.",
            weight: 12, mixes: generalMixes + [.rare],
            reaches: "room.edit room.restrict room.removeUser",
            draws: """
                focus chat; chat-updates yes
                60% hot-spot yes; combined yes
                66% busy-backend yes
                20% tokens yes
                """),
        Subject(
            "guests", "Rooms that are created and deleted again.",
            weight: 2, mixes: generalMixes + [.rare],
            reaches: "deletionCommitted",
            draws: """
                focus guests
                33% focus +chat
                50% request-timeout 600ms..1500ms
                """),
        Subject(
            "images", "Uploads that are paused, resumed, read and removed.",
            weight: 8, mixes: generalMixes,
            reaches: "images imagePieceFetched",
            draws: """
                focus image
                20% focus +guests
                """),
        Subject(
            "upload-jobs", "Finished uploads become jobs, or gaps while their queue is full.",
            weight: 3, mixes: generalMixes,
            reaches: "upload-jobs",
            draws: """
                focus image; upload-jobs yes
                50% focus +guests
                """),
        Subject(
            "operators", "Operators list, add and remove members, and make mistakes.",
            weight: 1, mixes: generalMixes,
            reaches: "members leaderReplaced",
            draws: "focus member"),
        Subject(
            "tokens", "Tokens that are narrow, expire or are revoked.",
            weight: 5, mixes: generalMixes + [.rare],
            reaches: "access accessRefused accessEnded",
            draws: """
                tokens yes; @callers
                focus chat; chat-updates yes | focus queue | focus lock | focus batch | focus image
                | focus chat; sources yes; chat-updates yes
                """),
        Subject(
            "two-callers", "One caller fills the state, and another needs little.",
            weight: 1, mixes: generalMixes,
            reaches: "isolation reserveRefused",
            draws: "focus lock; tokens yes; greedy yes"),
        Subject(
            "archive", "A long history in which authors are erased, or every message is edited.",
            weight: 3, mixes: generalMixes + [.rare],
            reaches: "blockEvicted blockLoaded",
            draws: """
                @packs; focus register | @packs; focus chat
                archive 2K<<32K | stream 2K<<32K
                """),
        Subject(
            "backlog", "A queue that is filled, worked off and filled again.",
            weight: 2, mixes: generalMixes + [.rare],
            reaches: "payloadsEvicted",
            draws: "@packs; focus register/queue; backlog-jobs 2K<<32K"),
        Subject(
            "pipelines", "Jobs whose handlers write fill a cluster whose limit nobody raises.",
            weight: 2, mixes: [.swarm],
            reaches: "stateLimitHit",
            draws: "focus queue; pipelines 1..3; state-limit 24K..47K"),
        Subject(
            "crowd", "200 clients chat.",
            weight: 1, mixes: [.hour],
            reaches: "chat",
            draws: "crowd 200"),
        Subject(
            "federation", "Guests use the rooms of other clusters.",
            weight: 1, mixes: [.clusters],
            reaches: "joinForeignAsked",
            draws: ""),
    ]
}
