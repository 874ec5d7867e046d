import CReport
import ProgramKit
import SimNet
@preconcurrency import Glibc

/// Writes the HTML report of a recorded run, including the command that reproduces it. On failure,
/// prints an error and returns false.
func writeReport(of world: World, _ command: String, to path: String) -> Bool {
    let template = UnsafeBufferPointer(start: report_page(), count: report_page_size())
    let page = world.reportPage(
        command: command, commit: buildCommit, template: Array(template))
    guard let file = fopen(path, "w") else {
        _ = reportWriteFailure(path)
        return false
    }
    let count = fwrite(page, 1, page.count, file)
    guard fclose(file) == 0, count == page.count else {
        fputs("parley-sim: \(path) is incomplete\n", stderr)
        return false
    }
    return true
}

/// Reruns each failed seed with recording enabled, and writes its report into `directory`.
func writeReports(of runs: [RunResult], _ settings: RunSettings, into directory: String) -> Bool {
    mkdir(directory, 0o777)
    for run in runs {
        var world = settings.world(run.seed)
        world.beginRecording()
        _ = world.run()
        let path = "\(directory)/seed-\(run.seed).html"
        guard writeReport(of: world, replayCommand(run.seed, settings), to: path) else {
            return false
        }
        fputs("\(path)\n", stderr)
    }
    return true
}
