import SimNet

/// The help texts.
enum Usage {
    static let overview = """
        parley-sim runs simulated clusters through faults that are drawn from a seed, and checks
        what they do. The same seed always gives the same run.

          run                 many seeds, until one fails
          replay SEED         one seed again; can show every event, or a picture of the run
          shrink SEED         makes a failing seed the smallest run that still fails
          run-scenario FILE   runs what shrink or a person has written down
          branch              tries many futures of the rare moments of a run
          explore             tries everything that can happen to a few nodes
          kill-matrix         says which checkers find which planted bugs

          parley-sim run --seeds '0..<200'     is a good start
          parley-sim COMMAND --help            says more of a command
          parley-sim --version                 names the commit that the program was built from

        Exit codes: 0 all is well, 1 a checker saw what must never be, 2 wrong arguments, 3 the
        cluster did not serve again after its faults, 4 the program crashed, 5 explore ran out of
        memory, 6 something that --require-all asks for was never hit,
        130 Ctrl-C ended it.
        """

    static let run = """
        usage: parley-sim run [options]

        Runs seeds, stops at the first that fails, and says how to see it again.

          --seeds A..<B     which seeds (0..<1000); A...B and a single number will do as well
          --jobs N          how many at a time (as many as there are cores)
          --keep-going      go on after a failure
          --report DIR      draw each seed that fails, as a page for a browser
          --stats           say how often each fault, checker and rare path (mark) was hit
          --json            print one JSON object with all counts, and nothing else
          --wall TIME       begin no more seeds after so much real time
          --require-all N   after N seeds or more, fail if a fault, checker or mark was never hit
        \(common)
        """

    static let replay = """
        usage: parley-sim replay SEED [options]
               parley-sim replay --recording DIR|FILE [--trace -|FILE] [--until EVENTS] [--cost]

        Runs one seed again, with the options of the run that it failed in.

          --trace -|FILE    write every event and effect, a line each; - is the terminal
          --report FILE     draw the run, as a page for a browser
        \(common)

        With --recording it takes a node through what it lived through when it was started with
        RECORD=DIR, and says MATCH, or where it parts from the recording. --until stops after so
        many events and shows the node; --cost measures what recording added to its steps.
        """

    static let killMatrix = """
        usage: parley-sim kill-matrix [options]

        Plants one bug after the other and says which checker caught it, after how many seeds.
        'make kill-matrix' builds the program that has the bugs, and runs this.

          --bugs 7,12       some of the bugs
          --starts N        how many times to look for each (7)
          --limit N         how many seeds a bug may survive each time (2000)
          --jobs N          how many seeds at a time (as many as there are cores)
          --ablate          leave out each kind of fault, and each checker, as well
        \(common)
        """

    private static let common = """
          --for TIME        simulated time of each run, such as 90s (60s)
          --mix NAME        which faults and clients (swarm):
                            \(Mix.allCases.map(\.rawValue).joined(separator: ", "))
          --plant N         switch on a planted bug, in the program that 'make kill-matrix' builds
          --without FAULT,...           leave out kinds of faults, or groups of them:
                            \(Fault.groups.map(\.name).joined(separator: ", "))
          --without-checker NAME,...    let pass what these checkers see
        """

    static let shrink = """
        usage: parley-sim shrink SEED|FILE [options]

        Takes away from a failing run whatever it can fail without, and writes the rest as a scenario.

          --out FILE        where it goes (seed-N.scenario)
          --keep 'mark X'   keep this instead of the failure; or what else may follow 'expect' in
                            a scenario (docs/Scenarios.md)
          --limit RUNS      how many runs to try at most (5000)
          --tries SEEDS     how many other seeds to try for each step (4)
          --jobs N          how many at a time (as many as there are cores)
          --json            print one JSON object, and nothing else
          --for, --mix, --plant         as the run had them
        """

    static let runScenario = """
        usage: parley-sim run-scenario FILE... [options]

        Runs scenarios (docs/Scenarios.md), tells what happened, and whether that was expected.

          --trace -|FILE    write every event and effect, a line each; - is the terminal
          --from, --until TIME          of this part only, such as --from 2s --until 2.1s
          --report FILE     draw the run, as a page for a browser
          --plant N         switch on a planted bug
        """

    static let branch = """
        usage: parley-sim branch --at MOMENT[,MOMENT...] [FILE] [options]

        Runs seeds, or a scenario, to a rare moment, tries futures of copies there, and writes the
        first that fails as a scenario. Of several moments, each is looked for in the futures of
        the one before. A moment is a time, the name of a mark, or one of:
          \(BranchPoint.named.map(\.name).joined(separator: ", "))

          --seeds A..<B     which seeds (0..<100)
          --futures 8,...   how many futures of each moment (8)
          --per-run N       at how many such moments of a run (1)
          --within TIME     how long after the moment before
          --out FILE        where the scenario goes (branch-SEED.scenario)
          --jobs N          how many seeds at a time (as many as there are cores)
          --json            print one JSON object, and nothing else
          --for, --mix, --plant         as for run

        \(FlightCommand.usage)
        """
}
