import ProgramKit

@preconcurrency import Glibc

// The entry point of the simulator, with the table of its commands.

setvbuf(stdout, nil, _IOLBF, 0)
if let report = TrapReport(Array(CommandLine.arguments.dropFirst())) { exit(report.run()) }
let parleySim = Program(
    "parley-sim", Usage.overview,
    [
        .init("run", Usage.run) { run(try RunArguments(&$0)) },
        .init("replay", Usage.replay) {
            ReplayRecordingCommand.matches($0)
                ? try ReplayRecordingCommand(&$0).run() : try ReplayCommand(&$0).run()
        },
        .init("shrink", Usage.shrink) { try ShrinkCommand(&$0).run() },
        .init("run-scenario", Usage.runScenario) { try ScenarioCommand(&$0).run() },
        .init("checkers", Usage.checkers) { try ListCommands.printCheckers(&$0) },
        .init("subjects", Usage.subjects) { try ListCommands.printSubjects(&$0) },
        .init("branch", Usage.branch) { try BranchCommand(&$0).run() },
        .init("fuzz", FuzzCommand.usage) { try FuzzCommand(&$0).perform() },
        .init("costs", CostsCommand.usage) { try CostsCommand(&$0).run() },
        .init("explore", exploreUsage) { try explore(&$0) },
        .init("kill-matrix", Usage.killMatrix) { try KillMatrix(KillMatrixArguments(&$0)).run() },
        .init("mutants", Usage.mutants) { try MutantsCommand(&$0).run() },
        .init("explore-matrix", exploreUsage) { try ExploreMatrix(&$0).run() },
    ])
exit(parleySim.run(CommandLine.arguments.dropFirst()))
