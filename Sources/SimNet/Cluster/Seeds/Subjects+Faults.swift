// The second half of the table in `Subjects.swift`.
extension Subject {
    /// What goes wrong in a seed.
    package static let faults = [
        Subject(
            "quiet", "No fault of a host or a link is planned.",
            weight: 6, mixes: [.swarm, .calm],
            reaches: "calm",
            draws: ""),
        Subject(
            "few-faults", "One or two kinds of faults, which nothing masks.",
            weight: 17, mixes: [.swarm, .bytes],
            reaches: "restart steppedDownOnHigherTerm",
            draws: """
                @one-fault
                50% @one-fault
                25% @failing-images
                """),
        Subject(
            "many-faults", "Any faults together.",
            weight: 28, mixes: [.swarm, .bytes],
            reaches: "restart partition syncFailed",
            draws: """
                85% @messages; @links
                85% @processes
                75% @disks
                90% @clocks
                12% wiped 40s
                16% setBack 4s
                25% forged 1<<256
                66% transfer 1.5s..25s
                33% @failing-steps
                15% failing +isolation
                50% @failing-images
                15% packDamaged 3s..15s
                """),
        Subject(
            "messages", "Messages are lost, repeated, reordered and late.",
            weight: 5, mixes: [.swarm, .bytes, .network],
            reaches: "messageLost staleAppendIgnored",
            draws: """
                nodes 2/3/3/3/4/5; @messages
                50% @links
                """),
        Subject(
            "elections", "Leaders are cut off, often with entries that only they have.",
            weight: 9, mixes: [.swarm, .bytes, .network],
            partners: "queues queues moderation moderation sources everything",
            reaches: "truncatedConflictingSuffix steppedDownWithoutQuorum",
            draws: """
                nodes 3/3/3/4/5; longest-cut 2s..10s; @links
                partition 3s..10s | oneWayPartition 3s..10s | partialPartition 2s..6s
                50% failing +isolation
                33% @messages
                """),
        Subject(
            "late-votes", "Votes and snapshots arrive after later ones, or arrive again.",
            weight: 5, mixes: [.swarm, .bytes, .network],
            reaches: "messageLate messageEchoed campaigned",
            draws: """
                nodes 3/3/4/5; late 1024<<4096; lateness 512ms<<2048ms; reorder 4096<<16384
                duplicate 4096<<16384; echo 1024<<8192
                partition 1500ms..4s; longest-cut 3s..6s | lag 4s..8s
                50% loss 1024<<8192
                """),
        Subject(
            "handovers", "Leaders hand over, pause and restart while clocks drift.",
            weight: 5, mixes: [.swarm, .bytes],
            partners: "cache cache queues everything",
            reaches: "timeoutNowReceived pause",
            draws: """
                nodes 2/3/3/3/4; transfer 1.5s..6s; longest-pause 2s..12s
                80% pause 3s..12s
                50% drain 5s..20s
                50% @clocks
                33% late 64<<1024; lateness 256ms<<4096ms
                """),
        Subject(
            "leases", "Nodes answer reads under long leases, while links break and leaders change.",
            weight: 4, mixes: [.swarm, .bytes, .network],
            partners: "cache",
            reaches: "readAlone commitWaitedForLease",
            draws: """
                nodes 3/3/3/4/5; election-from 1500ms..3s; read-lease 2s
                linkReset 2s..6s; longest-cut 2s..12s
                partition 4s..10s | oneWayPartition 4s..10s | partialPartition 3s..8s
                | linkClogged 3s..8s
                """),
        Subject(
            "leased-removals", "Members are removed while they answer reads under long leases.",
            weight: 3, mixes: [.swarm, .bytes, .members],
            partners: "cache",
            reaches: "readAlone removedNodeTold",
            draws: """
                nodes 3/4/5; election-from 1500ms..2s; read-lease 2s; for 8s; pace 4
                changes-members yes; removes-members yes
                50% failing +operator-command
                50% oneWayPartition 2s..6s | linkClogged 2s..6s | pause 2s..6s
                """),
        Subject(
            "crashes", "Processes crash, pause and restart.",
            weight: 7, mixes: [.swarm, .bytes, .crash],
            reaches: "restart nodeSessionSuperseded",
            draws: "@processes; @restarts"),
        Subject(
            "torn-logs", "Processes stop in the middle of their writes and their recovery.",
            weight: 5, mixes: [.swarm, .bytes, .disk],
            reaches: "tornTailCut stepFailed",
            draws: """
                @restarts; @frequent-snapshots; @failing-steps; @failing-images
                33% syncFailed 5s..20s
                """),
        Subject(
            "mistakes",
            "The operator starts an outdated copy of a node, and drops lists of members.",
            weight: 4, mixes: [.swarm, .bytes],
            reaches: "recovery",
            draws: """
                nodes 3/3/3/4/5; mistakes yes
                50% @restarts
                50% @frequent-snapshots
                """),
        Subject(
            "rotten-logs", "Bits flip, writes go astray and directories are set back.",
            weight: 6, mixes: [.swarm, .bytes, .disk],
            reaches: "recoveryRefused repairEnded",
            draws: """
                nodes 3/3/3/4/5; @restarts
                bitRot 8s..20s | writeMisdirected 8s..20s | tailRot 2s..8s | tailRot 2s..8s | setBack 4s
                """),
        Subject(
            "hidden-rot",
            "Logs and snapshots rot under the page cache, and the operator verifies them.",
            weight: 1, mixes: [.swarm, .disk],
            reaches: "filesRepaired",
            draws: """
                nodes 3; @packs; hides-damage yes; bitRot 2s..6s
                33% @restarts
                """),
        Subject(
            "slow-disks", "Disks are slow, stall, fail, or are filled by another program.",
            weight: 3, mixes: [.swarm, .bytes, .disk],
            reaches: "diskStall diskFull",
            draws: """
                @disks; @failing-images
                50% @restarts
                """),
        Subject(
            "hung-disks", "Disks stall for so long that their nodes step down and drop entries.",
            weight: 3, mixes: [.swarm, .bytes, .disk],
            reaches: "steppedDownOnStalledDisk appendDroppedOnStalledDisk",
            draws: """
                nodes 3; diskStall 3s..8s; longest-stall 6s..12s; disk-stall 600ms..900ms
                33% @restarts
                33% @frequent-snapshots
                """),
        Subject(
            "image-files", "Files of images rot, vanish, or cannot be written.",
            weight: 4, mixes: [.swarm, .bytes, .disk],
            partners: "images",
            reaches: "imageRotten imageDiskFailed imageRepaired",
            draws: """
                nodes 3; @failing-images; @failing-images; @restarts
                66% failing +image-rot
                50% hides-damage yes
                50% image-capacity 128<<1K
                """),
        Subject(
            "shared-images", "Nodes share one image directory, and some of them write late.",
            weight: 3, mixes: [.swarm, .bytes, .disk],
            partners: "images",
            reaches: "pause",
            draws: """
                nodes 3; shares-images yes; pause 2s..8s; longest-pause 1s..6s
                66% image-disk 16<<2048
                33% @restarts
                25% @failing-images
                """),
        Subject(
            "image-volumes", "Image directories are unmounted, copied, or another cluster's.",
            weight: 3, mixes: [.swarm, .bytes, .disk],
            partners: "images",
            reaches: "restart stepFailed",
            draws: """
                nodes 1/3/3/3; @restarts; for 10s
                failing +image-unmounted | failing +image-unmounted | failing +image-foreign
                50% failing +image-copied
                33% failing +image-last-copy
                25% @failing-images
                """),
        Subject(
            "lost-images",
            "Images are damaged on most nodes or on all, and the operator gives them up.",
            weight: 2, mixes: [.swarm, .bytes, .disk],
            partners: "images",
            reaches: "imageRepaired imageGivenUp",
            draws: """
                nodes 3; failing +image-destroyed; for 7s; pace 4
                50% failing +image-last-copy
                33% hides-damage yes
                33% @failing-images
                25% @restarts
                25% @links
                """),
        Subject(
            "snapshots", "Members need snapshots, whose transfers break.",
            weight: 5, mixes: [.swarm, .bytes],
            reaches: "snapshotInstalled encodedInParts snapshot-transfer",
            draws: """
                nodes 3/3/3/4; snapshot-log 1K<<4K; snapshot-part 64<<4K; trailing 0/0/0/32K
                longest-cut 3s..8s; longest-downtime 3s..8s
                partition 4s..10s | crash 4s..10s | oneWayPartition 4s..10s; crashMidStep 4s..10s
                50% failing +snapshot-transfer
                33% failing +rare-path; aimed-at snapshotInstalled,snapshotTaken,snapshotSent
                33% failing +block-request
                25% transfer 2s..10s
                25% loss 4096<<16384
                33% @restarts
                """),
        Subject(
            "late-snapshots", "Snapshots and the entries that they cover overtake each other.",
            weight: 4, mixes: [.swarm, .bytes],
            reaches: "snapshotIgnoredStale snapshotKeptSuffix",
            draws: """
                nodes 3; snapshot-log 1K<<2K; snapshot-part 1K<<64K; trailing 0
                late 4096<<8192; lateness 256ms<<1024ms; reorder 8192<<16384; duplicate 4096<<16384
                50% diskSlow 2s..6s
                50% transfer 2s..8s
                33% @restarts
                """),
        Subject(
            "overtaken", "Changes reach a node and its clients only inside snapshots.",
            weight: 14, mixes: [.swarm, .bytes, .network],
            partners:
                "moderation moderation moderation moderation tokens chat queues locks sources watches",
            reaches: "snapshotInstalled snapshot:chat.roomNotice fanOutCaughtUp",
            draws: """
                nodes 3; lag 4s..8s; busy-backend yes
                20% @messages
                20% failing +snapshot-transfer
                """),
        Subject(
            "slow-link", "A follower gets everything, but too late to serve its clients.",
            weight: 2, mixes: [.swarm, .network],
            partners: "registers cache locks chat watches",
            reaches: "fellBehind requestTimedOut",
            draws: """
                nodes 3; link-delay 500ms..2500ms; request-timeout 900ms..3s; for 8s; pace 4
                25% transfer 4s..12s
                """),
        Subject(
            "members", "Operators add, remove and replace members, also while leaders change.",
            weight: 8, mixes: [.swarm, .bytes, .members],
            partners: "everything images registers cache",
            reaches: "membersChanged learnerPromoted removedNodeTold",
            draws: """
                nodes 2/3/3/3/4/5; changes-members yes; wiped 5s..20s; for 6s
                50% failing +isolation
                50% failing +operator-command
                50% @links
                33% @messages
                50% @processes
                33% image-disk 16<<2048
                33% @failing-images
                """),
        Subject(
            "retirement", "Operators remove members that have the last good copies of data.",
            weight: 3, mixes: [.swarm, .bytes, .members],
            partners: "images images archive backlog",
            reaches: "voterRetired imageRepaired blockRepaired removedNodeTold",
            draws: """
                nodes 3; changes-members yes; removes-members yes; for 8s; pace 4
                @packs; block-cache 1; last-copy 200ms; failing +image-last-copy
                50% hides-damage yes
                33% outage 3s..5s
                33% failing +image-write; image-failures 16384
                50% failing +operator-command
                25% failing +block-request
                20% @restarts
                20% @links
                """),
        Subject(
            "undone-changes", "A leader is cut off as it changes the members or the version.",
            weight: 5, mixes: [.swarm, .bytes, .members],
            partners: "operators",
            reaches: "stepFailed truncatedConflictingSuffix",
            draws: """
                nodes 3/4/5/5; changes-members yes; failing +isolation; aimed-at leaderReplaced
                25% @upgrade
                """),
        Subject(
            "lost-disks", "A disk is lost while the other members restart.",
            weight: 3, mixes: [.swarm, .bytes, .members],
            partners: "registers images",
            reaches: "wiped newDirectoryNamed",
            draws: """
                nodes 3; changes-members yes; wiped 1s..4s; longest-downtime 500ms..3s
                crashOfAll 2s..5s
                75% snapshot-log 32M
                """),
        Subject(
            "learner", "Most clients try a new member while it is a learner.",
            weight: 3, mixes: [.swarm, .bytes, .members],
            partners: "cache moderation everything",
            reaches: "learnerPromoted",
            draws: "nodes 3; replacement 4s..12s; for 6s"),
        Subject(
            "upgrade", "Nodes are upgraded one by one while clients are busy.",
            weight: 4, mixes: [.swarm, .bytes, .crash],
            reaches: "clusterVersionRaised rollback",
            draws: """
                @upgrade; rollout 3s..20s
                33% @restarts
                """),
        Subject(
            "damaged-packs", "Packs are damaged, and repaired from other members.",
            weight: 3, mixes: [.swarm, .bytes, .disk],
            partners: "archive backlog chat",
            reaches: "packDamaged blockRepaired",
            draws: """
                nodes 3; @packs; block-cache 1<<256; packDamaged 3s..15s
                50% @restarts
                50% hides-damage yes
                50% failing +repair
                33% failing +block-request
                33% failing +index-write
                33% backups 3s..15s
                """),
        Subject(
            "last-copy", "One member after another has the last good copy of a block.",
            weight: 2, mixes: [.swarm, .bytes, .disk],
            partners: "archive backlog",
            reaches: "blockRepaired",
            draws: "nodes 3; @packs; block-cache 1; last-copy 200ms; for 8s; pace 4"),
        Subject(
            "lost-blocks", "A block is destroyed everywhere, and the operator gives it up.",
            weight: 2, mixes: [.swarm, .bytes, .disk],
            partners: "registers",
            reaches: "blockDestroyed",
            draws: """
                @packs; block-cache 1<<256; blockDestroyed 1s..4s; for 8s; pace 4
                archive 2K<<16K | backlog-jobs 2K<<16K
                """),
        Subject(
            "backups", "Backups run while the log is compacted.",
            weight: 2, mixes: [.swarm, .bytes, .disk],
            partners: "archive backlog everything",
            reaches: "logCompacted",
            draws: """
                @packs; @frequent-snapshots; backups 3s..10s
                33% @restarts
                25% packDamaged 3s..15s
                """),
        Subject(
            "restores", "The operator restores backups, also twice, in part or beside the cluster.",
            weight: 4, mixes: [.swarm, .bytes],
            partners: "registers locks cache",
            reaches: "backupRestored recovery", isExclusive: true,
            draws: """
                nodes 1/2/3/3/3/3/3/4/5; backupRestored 9s..15s; for 7s
                focus +register; combined no; tokens no; leaves no; upgrades no; rollout 0s; cramped 0
                50% focus +lock
                25% @restarts
                25% @links
                20% @messages
                """),
        Subject(
            "erasure", "Erased texts must leave all files in time.",
            weight: 1, mixes: [.swarm, .bytes, .disk],
            partners: "registers",
            reaches: "room.deleteMessage logCompacted",
            draws: """
                @packs; erasure-delay 500ms..4s; archive 2K<<8K; for 20s; settling 5s; pace 2
                operations 60
                33% drain 10s..20s
                """),
        Subject(
            "full-disk", "A client fills small disks.",
            weight: 9, mixes: [.swarm, .bytes, .disk],
            partners: "registers",
            reaches: "diskLimitHit applyAwaitedRoom",
            draws: """
                @packs; capacity 400K..500K; for 10s; settling 2.5s; pace 4
                archive 250K..450K | archive 250K..450K | backlog-jobs 250K..450K | fill 170K..300K
                | fill 60K  # These values fit, so overwriting them fills the disk with the log instead.
                33% large-disks 1
                25% ends-full yes
                33% outage 6s..18s
                33% @restarts | diskSlow 2s..14s | diskStall 2s..14s
                """),
        Subject(
            "disk-backlog", "Jobs that finish out of order fill disks that nobody enlarges.",
            weight: 2, mixes: [.swarm, .disk],
            partners: "queues",
            reaches: "diskLimitHit payloadsRepacked",
            draws: """
                @packs; capacity 400K..500K; pipelines 1..2; for 10s; settling 2.5s; pace 4
                50% large-disks 1
                50% @restarts
                """),
        Subject(
            "crawled-disk", "Evictable values outgrow small disks, while leaders are killed.",
            weight: 2, mixes: [.swarm, .bytes, .disk],
            partners: "crawler",
            reaches: "eviction logCompacted",
            draws: """
                @packs; capacity 400K..500K; for 8s; settling 2.5s; pace 4
                33% large-disks 1
                66% @restarts
                """),
        Subject(
            "outages", "Crashes, pauses and partitions are frequent.",
            weight: 1, mixes: [.hour],
            reaches: "restart partition",
            draws: """
                longest-downtime 4s; longest-pause 5s; longest-cut 8s
                crash 6s..12s; crashMidStep 6s..12s; pause 6s..12s; partition 6s..12s; crashOfAll 25s
                """),
        Subject(
            "aging", "Heartbeats are slow and requests rare, so that everything expires.",
            weight: 1, mixes: [.rare],
            reaches: "sessionExpired",
            draws: """
                stretch 30; settling 120s; liveness-bound 3600s
                heartbeat 800ms..2s; election-from 6s; election-to 12s; read-lease 800ms
                node-session 60s..240s; client-session 30s..1800s
                50% more-rooms 4..11
                50% short-history 16<<128; short-history-age 2s..20s
                longest-downtime 1s..600s; longest-pause 1s..60s; longest-cut 1s..300s
                50% crash 120s..1800s
                50% crashOfAll 120s..1800s
                50% pause 120s..1800s
                50% partition 120s..1800s
                50% drain 120s..1800s
                50% clientReset 120s..1800s
                50% transfer 120s..1800s
                """),
        Subject(
            "own-faults", "Each of several clusters has its own faults.",
            weight: 1, mixes: [.clusters],
            reaches: "restart",
            draws: """
                50% @messages; @links
                50% @processes
                25% @disks
                25% @clocks
                33% transfer 1.5s..25s
                """),
    ]
}
