import SimNet

/// The help texts.
enum Usage {
    static let overview = """
        parley-sim runs simulated clusters under random faults and checks their behavior.
        The same seed always gives the same run.

          run                 run many seeds, until one fails
          replay SEED         rerun one seed, optionally with a trace or an HTML report
          shrink SEED         reduce a failing seed to a minimal scenario
          run-scenario FILE   run scenario files
          checkers            list the checkers, and the promise that each checks
          subjects            list the subjects that seeds can have
          branch              try many futures from the rare moments of a run
          fuzz                feed unusual input to single components
          costs               measure the latency and costs of fixed runs without faults
          explore             search all event orders of a few nodes, within bounds
          kill-matrix         report which checkers catch which planted bugs
          mutants             report which mechanical changes to the machines no checker notices

          parley-sim run --seeds '0..<200'     a good place to start
          parley-sim COMMAND --help            show the options of a command
          parley-sim --version                 show the version and commit

        Exit codes: 0 success, 1 a checker found a violation, 2 bad arguments, 3 the cluster did
        not recover after the faults, 4 the program crashed, 5 explore ran out of memory,
        6 a fault, checker, mark or message was never hit (--require-all),
        130 interrupted by Ctrl-C.
        """

    static let run = """
        usage: parley-sim run [options]

        Runs seeds until one fails. Prints the broken promise, the events that concern it, and the
        commands that replay and shrink the run.

          --seeds A..<B     seeds to run (default 0..<1000); also A...B or a single seed
          --with TEXT,...   only those whose 'options:' line contains each text: tokens,focus=queue
          --subject NAME,...            only those with these subjects: locks,elections
          --jobs N          parallel jobs (default: one per core)
          --keep-going      continue after a failure
          --report DIR      write an HTML report for each failing seed
          --stats           print how many seeds of each subject reached its facts, and how often
                            each mechanism, fault, checker and rare path (mark) was hit
          --pairs           list the circumstances that each kind of request never met
          --json            print only one JSON object, with all counts
          --wall TIME       start no new seeds after this much wall-clock time
          --require-all N   after N seeds or more, fail if a fault, checker, mark or kind of
                            event, request, response or error was never hit
        \(common)
        """

    static let replay = """
        usage: parley-sim replay SEED [options]
               parley-sim replay --recording DIR|FILE [--trace -|FILE] [--until EVENTS]

        Reruns one seed. Pass the same options as in the run where it failed.

        \(trace)
          --report FILE     write an HTML report of the run
        \(common)

        With --recording, replays the inputs of a node that ran with RECORD=DIR, and prints MATCH
        or the first event that diverges. --until stops after that many events and prints the
        node's state.
        """

    static let checkers = """
        usage: parley-sim checkers

        Lists the checkers, and the promise that each checks. A failure names one of them.
        """

    static let subjects = """
        usage: parley-sim subjects

        Lists the subjects, and the mixes that have them. A seed has one subject that says what its
        clients do, and one or two that say what goes wrong. 'run --subject NAME' selects seeds.
        """

    static let killMatrix = """
        usage: parley-sim kill-matrix [options]

        Enables each planted bug in turn, and reports which checker caught it after how many seeds.
        'make kill-matrix' builds a simulator that contains the bugs, and runs this command.

          --bugs 7,12       only these bugs
          --starts N        searches per bug (default 7)
          --limit N         maximum seeds per search (default 6000)
          --jobs N          parallel jobs (default: one per core)
          --ablate          also search with each kind of fault, and each checker, disabled
        \(common)
        """

    static let mutants = """
        usage: parley-sim mutants [options]

        Runs each mutant on seeds that reach it, and prints one line about it: its number, the
        outcome, the file and line, the change, and the run that shows the outcome.
        'make mutants' builds a simulator that contains the mutants, and runs this command.

          --mutants 7,12    only these mutants
          --survey N        runs without a mutant, to find those that reach each (default 600)
          --limit N         maximum runs per mutant (default 100)
          --jobs N          parallel jobs (default: one per core)
        """

    private static let trace = """
          --trace -|FILE    write a line per event, effect and applied command; - is standard
                            output, which the next three options imply
          --from, --until TIME          limit the trace, such as --from 2s --until 2.1s
          --only NAME,...   only the steps of these nodes, and the lines that name these clients,
                            keys or other words, such as --only 'node2,client3,entry 41'
          --verbose         also heartbeats, ticks, and each node's copy of an applied command
        """

    private static let common = """
          --for TIME        longest simulated time per run, such as 90s (default 60s)
          --mix NAME        the mix of faults and clients (default swarm):
                            \(Mix.allCases.map(\.rawValue).joined(separator: ", "))
          --plant N         enable a planted bug (needs the build from 'make kill-matrix')
          --mutant N        enable a mutant (needs the build from 'make mutants')
          --without FAULT,...           disable these kinds of faults, or these groups:
                            \(Fault.groups.map(\.name).joined(separator: ", "))
          --without-checker NAME,...    ignore violations that these checkers find
        """

    static let shrink = """
        usage: parley-sim shrink SEED|FILE [options]

        Reduces a failing run to a minimal one that still fails, and writes it as a scenario
        of explicit requests and faults. That is a test, which passes once the bug is fixed.

          --out FILE        output file (default seed-N.scenario)
          --keep 'mark X'   preserve this instead of the failure; accepts any 'expect' clause of
                            a scenario (Tests/Simulation/Scenarios/README.md)
          --limit RUNS      maximum number of runs (default 5000)
          --tries SEEDS     other seeds to try for each step (default 4)
          --jobs N          parallel jobs (default: one per core)
          --json            print only one JSON object
          --for, --mix, --plant    as in the failing run
        """

    static let runScenario = """
        usage: parley-sim run-scenario FILE... [options]

        Runs scenarios, prints what happened, and checks their expectations.
        Tests/Simulation/Scenarios/README.md describes the syntax.

        \(trace)
          --report FILE     write an HTML report of the run
          --plant N         enable a planted bug
        """

    static let branch = """
        usage: parley-sim branch --at MOMENT[,MOMENT...] [FILE] [options]

        Runs seeds, or a scenario, up to a rare moment, tries several futures from there, and writes
        the first failure as a scenario. With several moments, each is sought in the futures of
        the previous one. A moment is a time, the name of a mark, or one of:
          \(BranchPoint.named.map(\.name).joined(separator: ", "))

          --seeds A..<B     seeds to run (default 0..<100)
          --futures 8,...   futures to try at each moment (default 8)
          --per-run N       moments to branch at in each run (default 1)
          --within TIME     maximum time since the previous moment
          --out FILE        output file (default branch-SEED.scenario)
          --jobs N          parallel jobs (default: one per core)
          --json            print only one JSON object
          --for, --mix, --plant    as for run
        """
}
